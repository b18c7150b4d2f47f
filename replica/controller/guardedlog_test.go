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
		err             error
		isDue, endsNode bool
	}{
		{bolterrors.ErrInvalidMapping, true, true},
		{bolterrors.ErrInvalidMapping, false, true},
		{&fs.PathError{Op: "read", Err: syscall.EIO}, true, true},
		{&fs.PathError{Op: "read", Err: syscall.EIO}, false, true},
		{&fs.PathError{Op: "open", Err: syscall.EMFILE}, true, true},
		{&fs.PathError{Op: "open", Err: syscall.EMFILE}, false, false},
		{raft.ErrLogNotFound, true, true},
		{raft.ErrLogNotFound, false, false},
	} {
		endsNode, returns, done := false, false, make(chan struct{})
		log := guardedLog{unreadableLog{err: c.err}, func(uint64) bool { return c.isDue }, func(uint64, error) { endsNode = true }}
		go func() {
			defer close(done)
			returns = log.GetLog(1, new(raft.Log)) == c.err
		}()
		<-done
		if endsNode != c.endsNode || returns == c.isDue {
			t.Errorf("%+v: the node ends: %v, GetLog returns the error: %v", c, endsNode, returns)
		}
	}
}
