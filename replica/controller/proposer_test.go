package controller

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/replica/raftguard"
	"github.com/kvorum/kvorum/store"
)

// newHeldShard is a shard led by n0, whose disk hangs until released, with one entry in flight. No
// second one may be proposed unless it is full.
func newHeldShard(t *testing.T, change func(cfg *Config)) *linkedShard {
	s := newLinkedShard(t, 3, func(_ int, cfg *Config) {
		neverElects(cfg)
		cfg.Tuning.DiskStallTimeout = time.Minute
		if change != nil {
			change(cfg)
		}
	})
	s.electFirst(0)
	s.allReady()
	s.logs[0].hold()
	s.nodes[0].Start(put("first", "takes the window"))
	eventually(t, "the window to be full", func() bool { return s.logs[0].waiting.Load() > 0 })
	return s
}

// TestQueueBounds: what does not fit is refused at once, and space comes back.
func TestQueueBounds(t *testing.T) {
	for name, change := range map[string]func(cfg *Config){
		"operations": func(cfg *Config) { cfg.Tuning.QueueOperations = 10 },
		"bytes": func(cfg *Config) {
			command := put("k0", "v")
			cfg.Tuning.QueueBytes = 10 * command.EncodedSize()
		},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			s := newHeldShard(t, change)
			c := s.nodes[0]
			var writes []*Proposal
			for n := range 15 {
				writes = append(writes, c.Start(put(fmt.Sprint("k", n%10), "v")))
			}
			for n, p := range writes[10:] {
				select {
				case <-p.done:
				default:
					t.Fatalf("write %d was queued beyond the bound", n+10)
				}
				if !errors.Is(p.err, newError(wire.CodeOverloaded, "")) || p.err.Outcome() != wire.NotApplied {
					t.Fatalf("write %d: %v", n+10, p.err)
				}
			}
			s.logs[0].release()
			for n, p := range writes[:10] {
				if _, err := p.Wait(context.Background()); err != nil {
					t.Fatalf("write %d: %v", n, err)
				}
			}
			if operations, bytes := c.queue.queued(); operations != 0 || bytes != 0 {
				t.Fatalf("%d operations, %d bytes stay accounted", operations, bytes)
			}
			s.mustPutAt(0, "again", "space")
		})
	}
}

// TestBatchBounds: one entry holds no more than its bounds, except for a single write that is
// larger.
func TestBatchBounds(t *testing.T) {
	b := newQueue()
	b.cfg.Tuning.BatchOperations, b.cfg.Tuning.BatchBytes = 5, 1000
	sizes := []int{100, 100, 100, 100, 100, 100, 900, 5000, 10, 990, 1, 1}
	for _, size := range sizes {
		b.enqueue(&Proposal{size: size, done: make(chan struct{})})
	}
	b.mu.queue[1].state.Store(proposalCancelled)
	var got [][]int
	for batch := b.take(); len(batch) > 0; batch = b.take() {
		var one []int
		for _, p := range batch {
			one = append(one, p.size)
			if p.state.Load() != proposalProposed {
				t.Fatal("taken, but may still be cancelled")
			}
		}
		got = append(got, one)
		b.entryDone()
	}
	if want := "[[100 100 100 100 100] [900] [5000] [10 990] [1 1]]"; fmt.Sprint(got) != want {
		t.Fatalf("batches %v, want %v", got, want)
	}
	if operations, bytes := b.queued(); operations != 0 || bytes != 0 {
		t.Fatalf("%d operations, %d bytes left", operations, bytes)
	}
}

// TestRaftErrorOutcomes: only what raft says before it queues an entry, or documents as definite,
// proves that nothing happened (field knowledge: hashicorp/raft#561).
func TestRaftErrorOutcomes(t *testing.T) {
	c := newUnopened(t)
	for _, row := range []struct {
		err  error
		code wire.Code
		want wire.Outcome
	}{
		{raft.ErrNotLeader, wire.CodeMisdirected, wire.NotApplied},
		{raft.ErrLeadershipTransferInProgress, wire.CodeMisdirected, wire.NotApplied},
		{raft.ErrEnqueueTimeout, wire.CodeOverloaded, wire.NotApplied},
		{raft.ErrAbortedByRestore, wire.CodeUnknownOutcome, wire.Unknown},
		{raft.ErrLeadershipLost, wire.CodeUnknownOutcome, wire.Unknown},
		{raft.ErrRaftShutdown, wire.CodeUnknownOutcome, wire.Unknown},
		{raftguard.ErrDeadline, wire.CodeUnknownOutcome, wire.Unknown},
		{errors.New("any error of the log"), wire.CodeUnknownOutcome, wire.Unknown},
	} {
		if got := c.role.proposalError(row.err); got.Code != row.code || got.Outcome() != row.want {
			t.Errorf("%v: %s (%v), want %s (%v)", row.err, got.Code, got.Outcome(), row.code, row.want)
		}
	}
}

func TestCommitsLeaveSpaceForOtherWrites(t *testing.T) {
	b := newQueue()
	of := func(kind store.CommandKind, size int) *Proposal {
		return &Proposal{command: store.Command{Kind: kind}, size: size}
	}
	if !b.isUrgent(of(store.CommandCommit, 200)) || b.isUrgent(of(store.CommandCommit, 100_000)) {
		t.Error("only a small commit comes first")
	}
	b.mu.urgent = make([]*Proposal, b.cfg.Tuning.BatchOperations)
	if b.isUrgent(of(store.CommandCommit, 200)) || !b.isUrgent(of(store.CommandFinish, 200)) {
		t.Error("when many wait, only steps without values come first")
	}
}

// TestHeldWritesWait: writes that come during a hold are applied after it, whether it was released
// or ended by itself; and nobody can begin the next one at once.
func TestHeldWritesWait(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 1, nil)
		s.allReady()
		c := s.nodes[0]
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		for _, release := range []bool{true, false} {
			s.mustPut("a", "before")
			before := c.View().Index()
			eventually(t, "writes are held", func() bool { return c.HoldWrites(ctx, kv.Hold{ID: "backup"}) == nil })
			held := time.Now()
			waiting := c.Start(put("a", "during"))
			if queued, _ := c.queue.queued(); queued != 1 || c.View().Index() != before {
				t.Errorf("%d writes wait, and the index went from %d to %d", queued, before, c.View().Index())
			}
			if err := c.HoldWrites(ctx, kv.Hold{ID: "another"}); wire.AsError(err).Code != wire.CodeOverloaded {
				t.Errorf("a second hold: %v", err)
			}
			c.ReleaseWrites("another")
			if queued, _ := c.queue.queued(); queued != 1 {
				t.Error("another id released the writes")
			}
			if release {
				c.ReleaseWrites("backup")
			}
			if _, err := waiting.Wait(ctx); err != nil {
				t.Error(err)
			}
			if took := time.Since(held); release == (took >= MaxHold) {
				t.Errorf("released: %v; the write was applied after %v", release, took)
			}
		}
		if err := c.HoldWrites(ctx, kv.Hold{ID: "backup"}); err == nil {
			t.Error("a hold began right after one of a second")
		}
	})
}

// A reader asks for holds without pause, and keeps each for some time.
func TestListingsHoldWritesForATenthOfTheTime(t *testing.T) {
	for _, each := range []time.Duration{10 * time.Millisecond, MaxHold} {
		memnet.Run(t, each.String(), func(t *testing.T) {
			q, held := newQueue(), time.Duration(0)
			for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
				if q.hold(kv.Hold{ID: "listing", ForListing: true}) {
					time.Sleep(each)
					q.release("listing")
					held += each
				}
			}
			if held < 6*time.Second || held > 6*time.Second+listingBurst+each {
				t.Errorf("writes were held for %v of a minute", held)
			}
			if time.Sleep(each); !q.hold(kv.Hold{ID: "backup"}) {
				t.Error("a backup must wait for the share of listings")
			}
			q.release("backup")
		})
	}
}

func TestBackupsAndListingsTogetherHoldWritesForATenthOfTheTime(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const each, total = 100 * time.Millisecond, 10 * time.Minute
		q, held := newQueue(), time.Duration(0)
		for end := time.Now().Add(total); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
			if q.hold(kv.Hold{ID: "reader", ForListing: true}) || q.hold(kv.Hold{ID: "reader"}) {
				time.Sleep(each)
				q.release("reader")
				held += each
			}
		}
		if held < total/10 || held > total/10+backupBurst+each {
			t.Errorf("writes were held for %v of %v", held, total)
		}
	})
}

// TestForgettingWaitsForABackup: other ends of transactions go on during a hold. This one comes
// later than they do, and would change the index that the backup compares.
func TestForgettingWaitsForABackup(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 1, nil)
		s.allReady()
		c := s.nodes[0]
		must(t, c.HoldWrites(t.Context(), kv.Hold{ID: "backup"}))
		defer c.ReleaseWrites("backup")
		c.Start(store.Command{Kind: store.CommandForget, Key: []byte("a"), Transaction: &store.Transaction{}})
		if queued, _ := c.queue.queued(); queued != 1 {
			t.Errorf("%d writes wait", queued)
		}
	})
}

func newQueue() *proposalQueue {
	return &proposalQueue{env: &env{cfg: Config{Tuning: DefaultTuning()}}, due: await.NewSignal()}
}
