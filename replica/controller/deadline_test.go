package controller

import (
	"fmt"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/store"
)

func putUntil(key string, deadline time.Time) store.Command {
	c := put(key, "v")
	c.Deadline = uint64(deadline.UnixMilli())
	return c
}

func TestDeadlinesPassWhileTheShardIsStopped(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 1, nil)
		c, deadline := s.nodes[s.leader()], time.Now().Add(time.Hour)
		lock := put("lock", "v")
		lock.TTL = 60_000
		writes := []*Proposal{c.Start(lock)}
		for i := range 10 * store.MaxExpirations {
			writes = append(writes, c.Start(putUntil(fmt.Sprint("code", i), deadline)))
		}
		for _, w := range writes {
			_, err := w.Wait(t.Context())
			must(t, err)
		}
		s.stop(0)
		time.Sleep(48 * time.Hour) // virtual time
		s.start(0)
		c = s.nodes[s.leader()]
		v, _, err := c.Read(t.Context(), ReadOptions{})
		must(t, err)
		if _, held := v.Get(lock.Key); !held || v.VisibleKeys() != 1 || !v.HasHiddenRows() {
			t.Errorf("the first read sees %d of %d rows, want only the lock while the others are removed", v.VisibleKeys(), v.Keys())
		}
		eventually(t, "the memory to be free", func() bool { return c.View().Keys() == 1 })
	})
}

func TestIdleLeaderWritesOneEntryAtADeadline(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 1, nil)
		c, deadline := s.nodes[s.leader()], time.Now().Add(5500*time.Millisecond)
		applied, err := c.Propose(t.Context(), putUntil("k", deadline))
		must(t, err)
		eventually(t, "the row to be removed", func() bool { return c.View().Keys() == 0 })
		if late, entries := time.Since(deadline), c.View().Index()-applied.Index; late.Abs() > 10*time.Millisecond || entries != 1 {
			t.Errorf("removed %s after the deadline, with %d entries", late, entries)
		}
	})
}

// The leader cannot write for a moment, so the row is still in all views after its deadline.
func TestReadAfterTickAndConditionWaitForTheLeader(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 3, nil)
		leader := s.nodes[s.leader()]
		for i, reader := range s.nodes {
			time.Sleep(time.Second) // virtual time, for the next hold
			command := putUntil("k", time.Now().Add(50*time.Millisecond))
			_, err := leader.Propose(t.Context(), command)
			must(t, err)
			must(t, leader.HoldWrites(t.Context(), "test"))
			time.AfterFunc(200*time.Millisecond, func() { leader.ReleaseWrites("test") })
			time.Sleep(100 * time.Millisecond)
			if command.Condition = store.IfAbsent; leader.IsNoOp(&command) {
				t.Error("a condition sees the row")
			}
			v, _, err := reader.Read(t.Context(), ReadOptions{AfterTick: true})
			must(t, err)
			if v.Keys() > 0 {
				t.Errorf("replica %d sees the row", i)
			}
		}
	})
}
