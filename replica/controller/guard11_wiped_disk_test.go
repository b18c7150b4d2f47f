package controller

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

func fatalWithin(t *testing.T, c *Controller) string {
	t.Helper()
	select {
	case err := <-c.Fatal():
		return err.Error()
	case <-time.After(10 * time.Second):
		t.Fatal("the node goes on")
		return ""
	}
}

// wipe empties node i's data directory.
func (s *testShard) wipe(i int) {
	s.t.Helper()
	must(s.t, os.RemoveAll(s.directories[i]))
	if s.wiped == nil {
		s.wiped = map[int]int{}
	}
	s.wiped[i]++
}

// TestG11WipedNodeIsRefused: a node that lost its data directory has forgotten its votes and the
// entries that it acknowledged. It can not come back under its old id.
func TestG11WipedNodeIsRefused(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 3, nil)
		s.leader()
		s.mustPut("k", "v")
		s.stop(2)
		s.wipe(2)
		s.start(2)
		text := fatalWithin(t, s.nodes[2])
		for _, part := range []string{
			"n2", "wiped or swapped", "bring the old directory back", "it gets new replicas",
		} {
			if !strings.Contains(text, part) {
				t.Errorf("%q does not say %q", text, part)
			}
		}
		s.mustPut("k", "the others go on")
	})
}

// TestG11WipedNodeIsRefusedByAnyone: also by a member that has never met it. As one member may be
// faulty, only the second refusal ends the node.
func TestG11WipedNodeIsRefusedByAnyone(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		// nobody campaigns: no raft message is ever sent
		s := newLinkedShard(t, 3, func(_ int, cfg *Config) { neverElects(cfg) })
		for i := range s.nodes {
			eventually(t, "the shard to be formed", func() bool { return s.nodes[i].raft() != nil })
		}
		for i := range s.nodes {
			s.stop(i)
		}
		s.wipe(0)
		s.start(1)
		s.start(0)
		refusedBy := func(i int) {
			if _, err := s.nodes[0].dialer.dial(t.Context(), peer.Control, s.members[i].ID); err == nil {
				t.Fatal("it was let in")
			}
		}
		refusedBy(1)
		refusedBy(1)
		select {
		case err := <-s.nodes[0].Fatal():
			t.Fatal("one member has ended the node:", err)
		default:
		}
		s.start(2)
		refusedBy(2)
		if text := fatalWithin(t, s.nodes[0]); !strings.Contains(text, "wiped or swapped") {
			t.Fatal(text)
		}
	})
}

// TestG11SameDirectoryIsAccepted: a restarted node is accepted, also with another address.
func TestG11SameDirectoryIsAccepted(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 3, nil)
		s.leader()
		s.mustPut("k", "v")
		for i := range s.nodes {
			s.stop(i)
		}
		for i := range s.nodes {
			l := s.listen("127.0.0.1:0")
			s.members[i].PeerAddress = l.Addr().String()
			l.Close()
		}
		for i := range s.nodes {
			s.start(i)
		}
		for i := range s.nodes {
			eventually(t, "the restarted nodes to be ready", func() bool { return len(s.nodes[i].NotReady()) == 0 })
			if value, err := s.get(i, "k", wire.Linearizable); err != nil || value != "v" {
				t.Fatalf("n%d: %q, %v", i, value, err)
			}
		}
	})
}
