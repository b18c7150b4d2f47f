package controller

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/store"
)

// TestTransferLeadership: to a named node, to one that is chosen, to itself; an unknown and a dead
// node are refused.
func TestTransferLeadership(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		// leadership moves by transfers only
		s := shardWithoutElections(t)
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		conflict := newError(wire.CodeConflict, "")
		if err := s.nodes[0].TransferLeadership(ctx, "n0"); err != nil {
			t.Fatalf("to itself: %v", err)
		}
		if err := s.nodes[0].TransferLeadership(ctx, "nobody"); !errors.Is(err, conflict) {
			t.Fatalf("to an unknown node: %v", err)
		}
		must(t, s.nodes[0].TransferLeadership(ctx, "n1"))
		eventually(t, "n1 to lead", s.nodes[1].Leading)
		if err := s.nodes[0].TransferLeadership(ctx, "n1"); err != nil {
			t.Fatalf("to the present leader: %v", err)
		}
		if err := s.nodes[0].TransferLeadership(ctx, ""); !errors.Is(err, newError(wire.CodeMisdirected, "")) {
			t.Fatalf("asked of a follower: %v", err)
		}
		s.nodes[2].StartDraining()
		must(t, s.nodes[1].TransferLeadership(ctx, "")) // n2 is leaving: only n0 is fit
		eventually(t, "n0 to lead", s.nodes[0].Leading)

		s.stop(2)
		for range 3 {
			err := s.nodes[0].TransferLeadership(ctx, "n2")
			if !errors.Is(err, conflict) || !strings.Contains(err.Error(), "not up or not fit") {
				// refused before raft tried
				t.Fatalf("to a node that is down: %v", err)
			}
		}
		s.mustPutAt(0, "writes", "go on") // raft can come to refuse them after two such transfers
	})
}

// TestRefusedFollowerIsNotBackedOff: raft waits twice as long after each refusal of a follower that
// could not store, up to 10 s. The transport tries again itself, so the follower gets its entries
// as soon as it is well.
func TestRefusedFollowerIsNotBackedOff(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := shardWithoutElections(t)
		s.logs[2].fail(syscall.ENOSPC)
		s.mustPutAt(0, "k", "v")
		since := time.Now()
		eventually(t, "14 refusals", func() bool { return s.logs[2].refused.Load() >= 14 })
		if took := time.Since(since); took > 8*time.Second {
			// raft's own waits would add up to more than 10 s
			t.Errorf("14 refusals took %v", took)
		}
		s.logs[2].fail(nil)
		s.allSee("k", "v")
	})
}

// TestUnreachableFollowerIsNotBackedOff: the same for one that was cut off.
func TestUnreachableFollowerIsNotBackedOff(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := shardWithoutElections(t)
		s.cutBoth(2, 0, 1)
		// by then raft would wait for more than a second
		until := time.Now().Add(2500 * time.Millisecond)
		for n := 0; time.Now().Before(until); n++ {
			s.mustPutAt(0, "k", fmt.Sprint(n))
			time.Sleep(20 * time.Millisecond)
		}
		s.mustPutAt(0, "k", "last")
		s.heal()
		healed := time.Now()
		s.allSee("k", "last")
		if took := time.Since(healed); took > time.Second {
			t.Errorf("caught up %v after it was reachable again", took)
		}
	})
}

// shardOfFour has the voters of a shard whose replica moves, and the default timeouts. n0 leads.
func shardOfFour(t *testing.T) *linkedShard {
	s := newLinkedShard(t, 4, func(_ int, cfg *Config) {
		cfg.Tuning.HeartbeatTimeout = time.Second
		cfg.Tuning.ElectionTimeout = time.Second
		cfg.Tuning.LeaderLeaseTimeout = time.Second
		cfg.Tuning.DiskStallTimeout = time.Minute
	})
	s.lead(0)
	s.mustPut("a", "1")
	return s
}

// TestTransferWaitsForWritesInFlight: with four voters, an entry that the next leader has stored is
// not committed yet. So its outcome would be unknown.
func TestTransferWaitsForWritesInFlight(t *testing.T) {
	for name, test := range map[string]struct {
		diskTakes time.Duration
		inFlight  wire.Outcome
	}{
		"disks of two followers are slow":   {50 * time.Millisecond, wire.Applied},
		"too slow, so the transfer goes on": {800 * time.Millisecond, wire.Unknown},
	} {
		t.Run(name, func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) { testTransferWithSlowDisks(t, test.diskTakes, test.inFlight) })
		})
	}
}

func testTransferWithSlowDisks(t *testing.T, diskTakes time.Duration, want wire.Outcome) {
	s := shardOfFour(t)
	s.logs[2].hold()
	s.logs[3].hold()
	inFlight := s.nodes[0].Start(put("a", "2"))
	eventually(t, "the write to be in the log", func() bool {
		return s.logs[2].waiting.Load() > 0 && s.logs[3].waiting.Load() > 0
	})
	transferred := make(chan error, 1)
	go func() { transferred <- s.nodes[0].TransferLeadership(t.Context(), "n1") }()
	time.Sleep(10 * time.Millisecond) // virtual time
	later := s.nodes[0].Start(put("a", "3"))
	time.Sleep(diskTakes)
	s.logs[2].release()
	s.logs[3].release()
	got := wire.Applied
	if _, err := inFlight.Wait(t.Context()); err != nil {
		got = wire.AsError(err).Outcome()
	}
	if got != want {
		t.Errorf("the write in flight is %s, want %s", got, want)
	}
	must(t, <-transferred)
	_, err := later.Wait(t.Context())
	if !errors.Is(err, newError(wire.CodeMisdirected, "")) {
		t.Fatalf("a write during the transfer: %v, want a refusal", err)
	}
	if named := wire.AsError(err).Leader; want == wire.Applied && named != "n1" { // else the election is slow, too
		t.Errorf("the refusal names %q as the leader", named)
	}
}

// TestWritesDoNotWaitAtAFormerLeader: it may never hear from the leader that it has handed over to.
func TestWritesDoNotWaitAtAFormerLeader(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := shardOfFour(t)
		s.links[1][0].cut()
		s.logs[2].hold()
		s.logs[3].hold()
		s.nodes[0].Start(put("a", "2"))
		eventually(t, "the write to be in the log", func() bool {
			return s.logs[2].waiting.Load() > 0 && s.logs[3].waiting.Load() > 0
		})
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		transferred := make(chan error, 1)
		go func() { transferred <- s.nodes[0].TransferLeadership(ctx, "n1") }()
		time.Sleep(10 * time.Millisecond) // virtual time
		began, waiting := time.Now(), s.nodes[0].Start(put("a", "3"))
		s.logs[2].release()
		s.logs[3].release()
		_, err := waiting.Wait(ctx)
		if !errors.Is(err, newError(wire.CodeMisdirected, "")) || time.Since(began) > 300*time.Millisecond {
			t.Errorf("after %s: %v", time.Since(began), err)
		}
		<-transferred
	})
}

// TestTransferHoldsUrgentWrites: with many transactions, entries would always be in flight.
func TestTransferHoldsUrgentWrites(t *testing.T) {
	b := newQueue()
	resume := b.pauseForTransfer(t.Context())
	b.enqueue(&Proposal{command: store.Command{Kind: store.CommandForget}, size: 100})
	if len(b.take()) > 0 {
		t.Error("an urgent write is proposed during a transfer")
	}
	if resume(); len(b.due) == 0 || len(b.take()) != 1 {
		t.Error("it is not proposed afterwards")
	}
}

func TestShardElectsSoonAfterAllReplicasWereDown(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 3, func(_ int, cfg *Config) {
			cfg.Tuning.HeartbeatTimeout = time.Hour
			cfg.Tuning.ElectionTimeout = time.Hour
			cfg.Tuning.LeaderLeaseTimeout = time.Hour
			cfg.Tuning.DiskStallTimeout = time.Hour // a slow disk must not spoil the only election
		})
		s.electFirst(0)
		s.mustPut("k", "v")
		s.stop(2)
		s.stop(1)
		s.stop(0)
		for i := range s.nodes {
			s.start(i)
		}
		s.allSee("k", "v")
	})
}
