package faultfs

import (
	"errors"
	"io"
)

// request is one line from the parent to the child process that serves the file system. answer is
// the line that it returns. The first request is a mount. The end of the input means that the
// parent has died.
type request struct {
	Do      string // mount, faults, count, off, cut, close
	Mount   string `json:",omitempty"`
	Backing string `json:",omitempty"`
	Faults  Faults
	Plan    Plan
	Seed    uint64 `json:",omitempty"`
}

type answer struct {
	Error      string `json:",omitempty"`
	Impossible bool   `json:",omitempty"` // not on this machine or by this user
	Counters   Counters
	Loss       Loss
}

// childMark is the environment variable that tells a program to serve a file system.
const childMark = "KVORUM_FAULTFS_CHILD"

// ErrNoFUSE is returned if this machine or user cannot mount file systems.
var ErrNoFUSE = errors.New("no FUSE")

// pipes combines the child's standard input and output.
type pipes struct {
	in  io.Reader
	out io.Writer
}
