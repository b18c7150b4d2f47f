package controller

import (
	"context"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// TestG7LeaderWithBadDiskStartsElection: a leader whose disk stalls or fails tells another node
// that could lead to start an election. Heartbeat timeouts are a minute here, so nobody would start
// one by itself.
func TestG7LeaderWithBadDiskStartsElection(t *testing.T) {
	for name, breakDisk := range map[string]func(l *gate){
		"stalled": func(*gate) {},
		"failed": func(l *gate) {
			l.fail(syscall.EIO)
			l.release()
		},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			s := shardWithoutElections(t)
			s.mustPut("before", "1")
			s.nodes[1].StartDraining() // unfit
			eventually(t, "the leader to have led for long enough", func() bool {
				return s.nodes[0].role.ledFor() > 2*s.nodes[0].cfg.Tuning.DiskStallTimeout
			})
			lost := s.startPending(1, 2)
			breakDisk(s.logs[0])
			eventually(t, "the fit node to lead", func() bool { return s.nodes[2].Leading() })
			s.mustPutAt(2, "meanwhile", "2")
			if value, err := s.get(2, "before", wire.Linearizable); err != nil || value != "1" {
				t.Fatalf("read %q, %v", value, err)
			}
			ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
			defer cancel()
			if _, err := lost.Wait(ctx); err == nil || err.(*Error).Outcome() != wire.Unknown {
				t.Errorf("the write that met the disk ended as %v, want unknown", err)
			}
			s.logs[0].release()
			s.logs[0].fail(nil)
			s.allSee("meanwhile", "2")
		})
	}
}

// TestG7LeaderStaysIfSlowWriteEnds: the write ends while the leader asks who could take over. The
// next slow write still makes it hand over.
func TestG7LeaderStaysIfSlowWriteEnds(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := shardWithoutElections(t)
		leader := s.nodes[0]
		term := leader.raft().CurrentTerm()
		eventually(t, "the leader to have led for long enough", func() bool {
			return leader.role.ledFor() > 2*leader.cfg.Tuning.DiskStallTimeout
		})
		s.links[0][2].hold(forward) // the leader waits for the answer of this node
		s.logs[0].hold()
		slow := leader.Start(put("slow", "1"))
		eventually(t, "the leader to look for a successor", func() bool {
			return leader.successors.timeoutNowTerm.Load() == term
		})
		s.logs[0].release()
		if _, err := slow.Wait(t.Context()); err != nil {
			t.Fatal(err)
		}
		s.links[0][2].release(forward)
		eventually(t, "the leader to decide", func() bool {
			return leader.successors.timeoutNowTerm.Load() < term || !leader.Leading()
		})
		if !leader.Leading() {
			t.Fatal("the leader was deposed although its write had ended")
		}

		s.logs[0].hold()
		leader.Start(put("hanging", "1"))
		eventually(t, "another to lead", func() bool { return s.nodes[1].Leading() || s.nodes[2].Leading() })
	})
}

// TestG7TimeoutNowIsIgnoredExceptFromLeader: a late message of an earlier leader neither deposes
// the present one nor makes a follower start an election.
func TestG7TimeoutNowIsIgnoredExceptFromLeader(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := shardWithoutElections(t)
		term := s.nodes[0].raft().CurrentTerm()
		for _, to := range []int{0, 2} {
			id := s.members[to].ID
			err := s.fakePeer(1).TimeoutNow(raft.ServerID(id), raft.ServerAddress(id),
				&raft.TimeoutNowRequest{RPCHeader: s.header(1)}, &raft.TimeoutNowResponse{})
			if err == nil || !strings.Contains(err.Error(), "only the leader may tell") {
				t.Errorf("%s, told by a follower to stand: %v", id, err)
			}
		}
		s.mustPutAt(0, "k", "v")
		for i, c := range s.nodes {
			if now := c.raft().CurrentTerm(); now != term {
				t.Errorf("n%d is of term %d, was %d", i, now, term)
			}
		}
	})
}

// TestG7TimeoutNowIsSentOnceATerm: a leader sends it once, only after an entry of its term was
// applied, and only to a voter of the same term.
func TestG7TimeoutNowIsSentOnceATerm(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := shardWithoutElections(t)
		c, r := s.nodes[0], s.nodes[0].raft()
		term := r.CurrentTerm()
		if to, err := c.successors.best(t.Context(), term-1); err == nil {
			t.Errorf("a leader of an earlier term calls up %s of a later one", to)
		}
		if _, err := c.successors.best(t.Context(), term+1); err == nil {
			t.Error("a voter that is not of the leader's term was called up")
		}
		if to, err := c.successors.best(t.Context(), term); err != nil {
			t.Errorf("nobody is fit: %v, %v", to, err)
		}
		c.role.readyTerm.Store(term - 1)
		c.successors.sendTimeoutNow()
		if told := c.successors.timeoutNowTerm.Load(); told != 0 {
			t.Errorf("a leader that has applied nothing in its term called up another")
		}
		c.role.readyTerm.Store(term)
		c.successors.sendTimeoutNow()
		c.successors.sendTimeoutNow()
		eventually(t, "another to lead", func() bool { return s.nodes[1].Leading() || s.nodes[2].Leading() })
		for _, c := range s.nodes {
			if now := c.raft().CurrentTerm(); now != term+1 {
				t.Errorf("%s is of term %d after one election, was %d", c.Node(), now, term)
			}
		}
	})
}

// shardWithoutElections has three ready replicas. The first leads, and none begins an election.
func shardWithoutElections(t *testing.T) *linkedShard {
	s := newLinkedShard(t, 3, func(_ int, cfg *Config) { neverElects(cfg) })
	s.electFirst(0)
	s.allReady()
	return s
}

// shardWithOneSuccessor has three ready replicas. The first leads; the last begins no election.
func shardWithOneSuccessor(t *testing.T) *linkedShard {
	s := newLinkedShard(t, 3, func(i int, cfg *Config) {
		if i == 2 {
			neverElects(cfg)
		}
	})
	s.lead(0)
	s.allReady()
	return s
}
