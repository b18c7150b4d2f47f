package controller

import (
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// A follower begins a snapshot of its own while it receives a newer one. Its own ends last. Found
// by seeds 6757 and 23938.
func TestG24InstalledSnapshotStaysTheNewest(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newLinkedShard(t, 3, nil)
		s.lead(0)
		s.mustPut("k", "before")
		s.allSee("k", "before")
		s.cutBoth(2, 0, 1)
		for _, key := range []string{"a", "b", "c"} { // more than the sender's buffer
			s.mustPut(key, string(make([]byte, 300<<10)))
		}
		view, r := s.nodes[0].View(), s.nodes[2].raft()
		content := snapshotBytes(t, view)
		slow, sender := io.Pipe()
		own := make(chan raft.SnapshotFuture, 1)
		go func() {
			_, _ = sender.Write(content[:len(content)-1])
			time.Sleep(time.Millisecond) // virtual time passes when all goroutines wait
			own <- r.Snapshot()
			time.Sleep(time.Millisecond)
			_, _ = sender.Write(content[len(content)-1:])
			sender.Close()
		}()
		_, err := s.installSnapshotFrom(0, 2, view.Term(), view, slow, len(content))
		must(t, err)
		ownErr := (<-own).Error()
		if r.LastIndex() < view.Index() {
			t.Fatalf("raft has acknowledged entry %d, and would vote with a log up to %d", view.Index(), r.LastIndex())
		}
		if ownErr == nil {
			t.Fatal("its own snapshot did not end last: this test proves nothing")
		}
		s.heal()
		s.mustPut("k", "after")
		s.allSee("k", "after")
	})
}
