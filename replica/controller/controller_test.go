package controller

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/store"
)

// TestFailedNodeAnswersNoRead: after a fatal error the data of a node may be wrong.
func TestFailedNodeAnswersNoRead(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 1, nil)
		s.leader()
		s.mustPut("k", "v")
		s.allReady()
		s.nodes[0].life.fail(errors.New("injected"))
		for _, consistency := range []wire.Consistency{wire.Linearizable, wire.Bounded, wire.Stale} {
			if value, err := s.get(0, "k", consistency); err == nil {
				t.Errorf("%s read of a failed node answered %q", consistency, value)
			}
		}
		if reasons := s.nodes[0].NotReady(); len(reasons) == 0 {
			t.Error("a failed node is ready")
		}
	})
}

// TestWaitingReadFailsWithItsNode: the node fails while a read waits for a majority.
func TestWaitingReadFailsWithItsNode(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := shardWithOneSuccessor(t)
		c := s.nodes[0]
		s.links[0][1].hold(back)
		s.links[0][2].hold(back)
		ended := make(chan error, 1)
		go func() {
			_, _, err := c.Read(context.Background(), ReadOptions{Consistency: wire.Linearizable})
			ended <- err
		}()
		synctest.Wait()
		c.life.fail(errors.New("injected"))
		s.links[0][1].release(back)
		s.links[0][2].release(back)
		if err := <-ended; !errors.Is(err, newError(wire.CodeNotReady, "")) {
			t.Fatalf("the read ended with %v", err)
		}
	})
}

// TestOtherFlagsThanTheShardsAreFatal: the first Init in the log wins; a node that was started with
// other flags must not serve.
func TestOtherFlagsThanTheShardsAreFatal(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 1, nil)
		s.leader()
		c := s.nodes[0]
		f := &fsm{env: c.env, machine: store.New()}
		id := store.Identity{Cluster: "test", ShardCount: 2, SlotFunction: store.LastByte, IdempotencyBytes: 1}
		entry := store.AppendEntry(nil, store.Entry{
			Commands: []store.Command{{Kind: store.CommandInit, Identity: &id}},
		})
		f.ApplyBatch([]*raft.Log{{Index: 1, Term: 1, Type: raft.LogCommand, Data: entry}})
		select {
		case err := <-c.Fatal():
			t.Log(err)
		default:
			t.Fatal("the node goes on")
		}
	})
}

// TestTransferUnderLoadReplacesNothing: a successful transfer refuses writes for a moment; this
// must not count as a stuck one.
func TestTransferUnderLoadReplacesNothing(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 3, nil)
		leader := s.leader()
		s.allReady()
		c := s.nodes[leader]
		before := c.guard.Instance()
		var isRefused atomic.Bool
		stop, done := writeBeside(c, 16, time.Millisecond, func(err error) {
			if strings.Contains(err.Error(), "being handed over") {
				isRefused.Store(true)
			}
		})
		eventually(t, "a transfer that refuses a write", func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			if c.Leading() {
				_ = c.raft().LeadershipTransfer().Error() // as if the writes could not be held
			} else if leading := s.leader(); leading != leader {
				_ = s.nodes[leading].TransferLeadership(ctx, c.Node())
			}
			return isRefused.Load() && !c.Leading()
		})
		close(stop)
		done.Wait()
		deadline := time.After(6 * c.cfg.Tuning.ElectionTimeout)
		for ended := false; !ended; {
			select {
			case <-deadline:
				ended = true
			case <-time.After(c.cfg.pollInterval()):
			}
			if c.guard.Instance() != before {
				t.Fatal("raft was replaced")
			}
		}
	})
}

// TestMetricsOfHalfOpenReplicaAreNotShown: a node serves /metrics while it opens a replica, whose
// stores do not exist yet.
func TestMetricsOfHalfOpenReplicaAreNotShown(t *testing.T) {
	registry := prometheus.NewRegistry()
	newController(Config{Registerer: registry}.withDefaults(), nil)
	if shown, err := registry.Gather(); err != nil || len(shown) > 0 {
		t.Fatalf("%d metrics are shown, %v", len(shown), err)
	}
}

// TestUnfinishedSnapshotIsGivenUp: Raft reads a snapshot in its main loop, so a sender that falls
// silent would stop the replica.
func TestUnfinishedSnapshotIsGivenUp(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 3, func(_ int, cfg *Config) {
			neverElects(cfg)
			cfg.Tuning.RPCTimeout = 500 * time.Millisecond
		})
		eventually(t, "raft to run", func() bool { return s.nodes[0].raft() != nil })
		r := s.nodes[0].raft()
		request := &raft.InstallSnapshotRequest{
			RPCHeader:          s.header(1),
			SnapshotVersion:    raft.SnapshotVersionMax,
			Term:               5,
			LastLogIndex:       100,
			LastLogTerm:        5,
			Configuration:      raft.EncodeConfiguration(r.GetConfiguration().Configuration()),
			ConfigurationIndex: 1,
			Size:               1 << 30,
		}
		rest, neverWritten := io.Pipe() // so that the sender neither finishes nor closes the connection
		defer neverWritten.Close()
		content := io.MultiReader(strings.NewReader(strings.Repeat("x", 1<<20)), rest)
		go s.fakePeer(1).InstallSnapshot("n0", "n0", request, new(raft.InstallSnapshotResponse), content)
		eventually(t, "the snapshot to begin", func() bool { return r.CurrentTerm() == 5 })
		nextLeader := s.fakePeer(2)
		eventually(t, "the replica to answer the next leader", func() bool {
			return nextLeader.AppendEntries("n0", "n0", s.heartbeat(2, 6), new(raft.AppendEntriesResponse)) == nil
		})
	})
}

func TestCloseDoesNotWaitForASilentFollower(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newLinkedShard(t, 3, func(_ int, cfg *Config) {
			neverElects(cfg)
			cfg.Tuning.RPCTimeout = time.Hour
		})
		s.electFirst(0)
		s.mustPut("x", "1")
		s.allSee("x", "1")
		s.links[0][2].hold(forward)
		for range 3 { // the pipeline is full, so Raft waits for a reply
			s.mustPut("x", "2")
		}
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		if err := s.nodes[0].Close(ctx); err != nil || ctx.Err() != nil {
			t.Errorf("close: %v, %v", err, ctx.Err())
		}
	})
}

// TestCloseDoesNotWaitForFrozenPeers: a node that asks for votes, and is not answered, stops long
// before its requests time out. (Found by the simulator, seed 1700: "raft did not stop in time".)
func TestCloseDoesNotWaitForFrozenPeers(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newLinkedShard(t, 3, func(_ int, cfg *Config) {
			neverElects(cfg)
			cfg.Tuning.RPCTimeout = time.Hour
		})
		s.electFirst(0)
		s.mustPutAt(0, "k", "v")
		for _, i := range []int{1, 2} { // what node 0 sends arrives, and no reply comes back
			s.links[0][i].hold(back)
			s.links[i][0].hold(forward)
		}
		eventually(t, "a request without an answer", func() bool {
			return s.links[0][1].waiting[back].Load() > 0 && s.links[0][2].waiting[back].Load() > 0
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := s.nodes[0].Close(ctx); err != nil {
			t.Error(err)
		}
		s.nodes[0] = nil
		for _, i := range []int{1, 2} {
			s.links[0][i].heal()
			s.links[i][0].heal()
		}
	})
}
