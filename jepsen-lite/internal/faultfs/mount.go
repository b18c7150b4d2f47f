package faultfs

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
)

// Mount is a mounted file system, which a child process serves. It is safe for concurrent use. The
// caller must close it.
type Mount struct {
	Directory string // where it is mounted
	dir       string

	mu     sync.Mutex
	child  *child   // nil: closed
	faults Faults   // current faults; they stay after a power cut
	before Counters // counters of earlier child processes
}

// child is the process that serves the file system.
type child struct {
	cmd *exec.Cmd
	in  io.WriteCloser // closing it ends the child
	to  *json.Encoder
	out *json.Decoder
}

// New mounts the content of dir at directory, and creates both if necessary. The synced files are
// in Durable, below dir. The error is an ErrNoFUSE if this host or user cannot mount file systems.
// The calling program must call ServeIfAsked before anything else.
func New(directory, dir string) (*Mount, error) {
	if os.Getenv(childMark) != "" {
		return nil, errors.New("faultfs: this process was started to serve, and has not called ServeIfAsked")
	}
	if err := Possible(); err != nil {
		return nil, err
	}
	directory, errDirectory := filepath.Abs(directory)
	dir, errDir := filepath.Abs(dir)
	if err := errors.Join(errDirectory, errDir, os.MkdirAll(directory, 0o755)); err != nil {
		return nil, err
	}
	m := &Mount{Directory: directory, dir: dir}
	return m, m.start()
}

// Possible returns an ErrNoFUSE if this host or user cannot mount file systems. It checks only
// what can be found out without trying.
func Possible() error { return possible() }

// Durable returns the directory with the synced files.
func (m *Mount) Durable() string { return filepath.Join(m.dir, "durable") }

func (m *Mount) start() error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	c := &child{cmd: exec.Command(program)}
	c.cmd.Env = append(os.Environ(), childMark+"=1")
	c.cmd.Stderr = os.Stderr
	ownProcessGroup(c.cmd)
	if c.in, err = c.cmd.StdinPipe(); err != nil {
		return err
	}
	out, err := c.cmd.StdoutPipe()
	if err != nil {
		return err
	}
	c.to, c.out = json.NewEncoder(c.in), json.NewDecoder(out)
	if err := c.cmd.Start(); err != nil {
		return err
	}
	if _, err := c.ask(request{Do: "mount", Mount: m.Directory, Backing: m.dir, Faults: m.faults}); err != nil {
		return errors.Join(err, c.end())
	}
	m.child = c
	return nil
}

// ask sends a request and waits for the answer.
func (c *child) ask(o request) (answer, error) {
	var a answer
	if err := c.to.Encode(o); err != nil {
		return a, fmt.Errorf("faultfs: %s: the serving process does not listen: %w", o.Do, err)
	}
	if err := c.out.Decode(&a); err != nil {
		return a, fmt.Errorf("faultfs: %s: the serving process does not answer: %w", o.Do, err)
	}
	switch {
	case a.Impossible:
		return a, fmt.Errorf("%w: %s", ErrNoFUSE, a.Error)
	case a.Error != "":
		return a, fmt.Errorf("faultfs: %s: %s", o.Do, a.Error)
	}
	return a, nil
}

// end waits until the child process has ended.
func (c *child) end() error {
	return errors.Join(c.in.Close(), c.cmd.Wait())
}

func (m *Mount) ask(o request) (answer, error) {
	if m.child == nil {
		return answer{}, errors.New("faultfs: not mounted")
	}
	return m.child.ask(o)
}

// Set replaces the current faults.
func (m *Mount) Set(f Faults) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, err := m.ask(request{Do: "faults", Faults: f}); err != nil {
		return err
	}
	m.faults = f
	return nil
}

// Counters returns the effects of the faults so far.
func (m *Mount) Counters() (Counters, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.child == nil {
		return m.before, nil
	}
	a, err := m.ask(request{Do: "count"})
	return m.before.plus(a.Counters, 1), err
}

// PowerCut cuts the power of the disk and of the processes at the same moment, which the plan
// determines. First all calls on the disk block. Then kill must kill the processes that use the
// disk and wait until they have ended. All unsynced data is lost, except for what plan and seed
// keep. Finally the file system is mounted again, with the same faults.
func (m *Mount) PowerCut(plan Plan, seed uint64, kill func() error) (Loss, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, err := m.ask(request{Do: "off", Plan: plan, Seed: seed}); err != nil {
		return Loss{}, err
	}
	killed := kill()
	a, err := m.ask(request{Do: "cut", Plan: plan, Seed: seed})
	if err != nil {
		return a.Loss, errors.Join(killed, err)
	}
	m.before = m.before.plus(a.Counters, 1)
	err = m.child.end()
	m.child = nil
	return a.Loss, errors.Join(killed, err, m.start())
}

// Close syncs everything and unmounts. Processes that use the file system should have ended before.
// Afterwards Directory is empty, and Durable has the files.
func (m *Mount) Close() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.child == nil {
		return nil
	}
	a, err := m.ask(request{Do: "close"})
	m.before = m.before.plus(a.Counters, 1)
	err = errors.Join(err, m.child.end())
	m.child = nil
	if err != nil {
		detach(m.Directory) // otherwise every access to the mount of a dead child process fails
	}
	return err
}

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
	Impossible bool   `json:",omitempty"` // this host or user cannot mount file systems
	Counters   Counters
	Loss       Loss
}

// childMark is the environment variable that tells a program to serve a file system.
const childMark = "KVORUM_FAULTFS_CHILD"

// ErrNoFUSE is returned if this host or user cannot mount file systems.
var ErrNoFUSE = errors.New("no FUSE")

// pipes combines the child's standard input and output.
type pipes struct {
	in  io.Reader
	out io.Writer
}
