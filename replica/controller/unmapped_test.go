package controller

import (
	"io/fs"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
	bolterrors "go.etcd.io/bbolt/errors"
)

type unreadableLog struct {
	raft.LogStore
	err error
}

func (l unreadableLog) GetLog(uint64, *raft.Log) error { return l.err }

func TestRaftGetsNoErrorFromUnmappedLog(t *testing.T) {
	for _, c := range []struct {
		err                  error
		hasStarted, endsNode bool
		returns              bool
	}{
		{bolterrors.ErrInvalidMapping, true, true, false},
		{bolterrors.ErrInvalidMapping, false, true, true},
		{&fs.PathError{Op: "read", Err: syscall.EIO}, true, true, false},
		{raft.ErrLogNotFound, true, false, true},
	} {
		endsNode, returns, done := false, false, make(chan struct{})
		log := guardedLog{unreadableLog{err: c.err}, func(error) bool { endsNode = true; return c.hasStarted }}
		go func() {
			defer close(done)
			returns = log.GetLog(1, new(raft.Log)) == c.err
		}()
		<-done
		if endsNode != c.endsNode || returns != c.returns {
			t.Errorf("%+v: the node ends: %v, GetLog returns the error: %v", c, endsNode, returns)
		}
	}
}
