package controller

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/wire"
)

func TestSentBytesOfASnapshotAreCounted(t *testing.T) {
	var s sentSnapshots
	err := s.track("n4~a", 10, strings.NewReader("0123456789"), func(content io.Reader) error {
		_, _ = content.Read(make([]byte, 4))
		if got, want := s.progress(), []wire.SnapshotTransfer{{To: "n4~a", SentBytes: 4, Bytes: 10}}; !slices.Equal(got, want) {
			t.Errorf("%+v, want %+v", got, want)
		}
		return io.ErrClosedPipe
	})
	if err != io.ErrClosedPipe || len(s.progress()) > 0 {
		t.Errorf("after a failure: %v, %+v", err, s.progress())
	}
}

// heldDeletion is a log whose deletions hang at a gate.
type heldDeletion struct {
	raft.LogStore
	gate *gate
}

func (l heldDeletion) DeleteRange(low, high uint64) error { return gatedLog(l).DeleteRange(low, high) }

func TestStatusShowsSnapshotWhileItIsSent(t *testing.T) {
	memnet.Test(t, testStatusShowsSnapshotWhileItIsSent)
}

func testStatusShowsSnapshotWhileItIsSent(t *testing.T) {
	s := newTestShard(t, 3, func(i int, cfg *Config) {
		cfg.Tuning.TrailingLogs = 1
		if i > 0 {
			neverElects(cfg)
		}
	})
	s.lead(0)
	s.mustPut("early", "1")
	s.allSee("early", "1")
	s.stop(2)
	for n := range 20 {
		s.mustPut(fmt.Sprint("k", n), "v")
	}
	leader := s.nodes[0]
	_, err := leader.Snapshot(t.Context())
	must(t, err)
	// The follower cannot finish the snapshot, as its disk hangs when it shortens its log.
	disk := &gate{}
	t.Cleanup(disk.release)
	s.prepared = func(_ int, c *Controller) { c.stores.Log.LogStore = heldDeletion{c.stores.Log.LogStore, disk} }
	disk.hold()
	s.start(2)
	eventually(t, "all bytes of a snapshot to be sent", func() bool {
		sent := leader.Status().SnapshotTransfers
		return len(sent) == 1 && sent[0].To == "n2" && sent[0].Bytes > 0 && sent[0].SentBytes == sent[0].Bytes
	})
	disk.release()
	eventually(t, "the transfer to end", func() bool { return len(leader.Status().SnapshotTransfers) == 0 })
}
