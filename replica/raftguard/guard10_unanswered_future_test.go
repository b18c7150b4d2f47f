package raftguard

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// silentFuture is a future that raft never answers, as when it shuts down with entries in its
// buffers.
type silentFuture struct{ never <-chan struct{} }

func (f silentFuture) Error() error {
	<-f.never
	return nil
}

// TestG10SilentFutureHasADeadline: waiting for a future ends, whatever raft does.
func TestG10SilentFutureHasADeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // it reports a wait without end as a deadlock
		ctx, cancel := context.WithCancel(t.Context())
		h, future := NewHandle(ctx, nil), silentFuture{t.Context().Done()}
		if err := h.Await(future, time.Second); !errors.Is(err, ErrDeadline) {
			t.Errorf("after the timeout: %v", err)
		}
		cancel()
		if err := h.Await(future, time.Hour); !errors.Is(err, raft.ErrRaftShutdown) {
			t.Errorf("when the replica closes: %v", err)
		}
	})
}
