package controller

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/store"
)

// TestIdleLeaderRemovesExpiredRows: no client writes, and still the row is removed at each replica,
// also by a leader that was elected after it was stored.
func TestIdleLeaderRemovesExpiredRows(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 3, nil)
		expires := func(ttl time.Duration, during func()) {
			t.Helper()
			c := put("k", "v")
			c.TTL = uint64(ttl.Milliseconds())
			began := time.Now()
			if _, err := s.nodes[s.leader()].Propose(context.Background(), c); err != nil {
				t.Fatal(err)
			}
			during()
			eventually(t, "all replicas to remove the row", func() bool {
				for _, node := range s.nodes {
					if _, there := node.View().Get([]byte("k")); there || node.View().Index() == 0 {
						return false
					}
				}
				return true
			})
			if lived := time.Since(began); lived < ttl-time.Millisecond {
				t.Errorf("the row was removed after %s, its time to live is %s", lived, ttl)
			}
			if next := s.nodes[s.leader()].View().NextExpiry(); next != ^uint64(0) {
				t.Errorf("a row still expires at %d", next)
			}
		}
		expires(50*time.Millisecond, func() {})
		expires(300*time.Millisecond, func() {
			old := s.leader()
			must(t, s.nodes[old].TransferLeadership(context.Background(), ""))
			s.leader(old)
		})
	})
}

// TestIdleLeaderWritesNothingWithoutNeed: rows that expire much later cause no log entries.
func TestIdleLeaderWritesNothingWithoutNeed(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 1, nil)
		c := put("k", "v")
		c.TTL = uint64(time.Hour.Milliseconds())
		applied, err := s.nodes[s.leader()].Propose(t.Context(), c)
		must(t, err)
		short := put("soon", "v")
		short.TTL = 100
		if _, err := s.nodes[0].Propose(t.Context(), short); err != nil {
			t.Fatal(err)
		}
		gone := func() bool {
			_, there := s.nodes[0].View().Get([]byte("soon"))
			return !there
		}
		eventually(t, "the other row to expire", gone)
		if now := s.nodes[0].View().Index(); now > applied.Receipt.Index+2 {
			t.Errorf("%d entries were written, want the put and one that removes its row", now-applied.Receipt.Index)
		}
		if _, there := s.nodes[0].View().Get([]byte("k")); !there {
			t.Error("the row that lives for an hour is gone")
		}
	})
}

// TestExpiresInCountsFromTheProposal: the time that a row needs to become durable is a part of its
// time to live. A client that holds a lock must not take it for longer than it has it.
func TestExpiresInCountsFromTheProposal(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const ttl, delay = time.Hour, 100 * time.Millisecond
		s := newLinkedShard(t, 1, nil)
		c := s.nodes[s.leader()]
		s.logs[0].hold()
		began := time.Now()
		command := put("k", "v")
		command.TTL = uint64(ttl.Milliseconds())
		write := c.Start(command)
		eventually(t, "the disk to be slow", func() bool {
			return s.logs[0].waiting.Load() > 0 && time.Since(began) > delay
		})
		s.logs[0].release()
		applied, err := write.Wait(t.Context())
		must(t, err)
		least := ttl - time.Since(began)
		if left := c.ExpiresIn(applied.Result.Expires); left > ttl-delay/2 || left < least-time.Second {
			t.Errorf("the row lives for %s more, want at most %s and not much less", left, ttl-delay)
		}
	})
}

// TestLeaderLooksAgainForRowsThatExpire: a row was due, but it had been deleted or was locked. The
// leader then waits for no row. It must notice the next one, and the end of the lock.
func TestLeaderLooksAgainForRowsThatExpire(t *testing.T) {
	expiring := func(key string) store.Command {
		c := put(key, "v")
		c.TTL = 50
		return c
	}
	txn := func(kind store.CommandKind, with store.Transaction) store.Command {
		with.ID = store.TransactionID{1}
		return store.Command{Kind: kind, Key: []byte("first"), Transaction: &with}
	}
	keys := [][]byte{[]byte("first")}
	for name, commands := range map[string]struct{ before, after store.Command }{
		"deleted": {store.Command{Kind: store.CommandDelete, Key: keys[0]}, expiring("second")},
		"locked": {
			txn(store.CommandPrepare, store.Transaction{Then: []store.Command{put("first", "w")}, Keys: keys}),
			txn(store.CommandFinish, store.Transaction{Decision: store.Abort, Keys: keys}),
		},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			s := newTestShard(t, 1, nil)
			c := s.nodes[s.leader()]
			for _, command := range []store.Command{expiring("first"), commands.before} {
				if _, err := c.Propose(t.Context(), command); err != nil {
					t.Fatal(err)
				}
			}
			due := c.View().Elapsed() + 50
			eventually(t, "the leader to wait for no row", func() bool {
				return c.View().TimeAt(c.fsm.stopwatch.read()) > due && c.fsm.alarm.expiry.Load() == math.MaxUint64
			})
			if _, err := c.Propose(t.Context(), commands.after); err != nil {
				t.Fatal(err)
			}
			eventually(t, "all rows to expire", func() bool { return c.View().Keys() == 0 })
		})
	}
}

// Each change returns by how much it may delay expiry. No change may make it early.
func TestIdleTimeCountsAfterAChangeOfLeader(t *testing.T) {
	restart := func(s *testShard, nodes ...int) time.Duration {
		began := time.Now()
		for _, i := range nodes {
			s.stop(i)
		}
		for _, i := range nodes {
			s.start(i)
		}
		s.leader()
		return 2*time.Second + time.Since(began)
	}
	for name, change := range map[string]func(*testShard) time.Duration{
		"handover": func(s *testShard) time.Duration {
			must(s.t, s.nodes[s.leader()].TransferLeadership(context.Background(), ""))
			return 100 * time.Millisecond
		},
		"handover after a restart": func(s *testShard) time.Duration {
			leader := s.leader()
			next := (leader + 1) % 3
			restart(s, next)
			eventually(s.t, "the handover", func() bool {
				return s.nodes[leader].TransferLeadership(context.Background(), s.nodes[next].Node()) == nil
			})
			return 100 * time.Millisecond
		},
		"failover":       func(s *testShard) time.Duration { return restart(s, s.leader()) },
		"restart of all": func(s *testShard) time.Duration { return restart(s, 0, 1, 2) },
	} {
		memnet.Run(t, name, func(t *testing.T) {
			s, command := newTestShard(t, 3, nil), put("k", "v")
			command.TTL = uint64(time.Minute.Milliseconds())
			applied, err := s.nodes[s.leader()].Propose(t.Context(), command)
			must(t, err)
			end := func() time.Time {
				left := s.nodes[s.leader()].ExpiresIn(applied.Result.Expires)
				return time.Now().Add(left)
			}
			for _, idle := range []time.Duration{700, 2900, 4900, 8500} {
				before := end()
				time.Sleep(idle * time.Millisecond) // virtual time
				limit := change(s)
				if delay := end().Sub(before); delay < -time.Millisecond || delay > limit {
					t.Errorf("after %d idle ms expiry is delayed by %s, want 0 to %s", idle, delay, limit)
				}
			}
		})
	}
}

// The time in which a follower was left behind is in the snapshot, and must not count twice.
func TestExpiresInAfterASnapshot(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 3, nil)
		s.lead(0)
		s.mustPut("k", "v")
		s.allSee("k", "v")
		follower := s.nodes[1]
		s.stop(0)
		s.stop(2)
		<-time.After(time.Minute) // virtual time
		var snapshot bytes.Buffer
		must(t, follower.View().WriteSnapshot(&snapshot))
		must(t, follower.fsm.Restore(io.NopCloser(&snapshot)))
		if left := follower.ExpiresIn(follower.View().Elapsed() + 5000); left < 5*time.Second {
			t.Errorf("a row that had 5 s left in the snapshot expires in %s", left)
		}
	})
}

func TestExpiryPace(t *testing.T) {
	tick, write := []store.Command{{Kind: store.CommandTick}}, []store.Command{put("k", "v")}
	transaction := []store.Command{
		{Kind: store.CommandTransact, Transaction: &store.Transaction{Then: make([]store.Command, 64)}},
	}
	var pace expiryPace
	now := time.Now()
	for _, entry := range []struct {
		name     string
		after    time.Duration
		commands []store.Command
		want     uint64
	}{
		{"after a long time", time.Hour, write, 0},
		{"a write", 2 * time.Millisecond, write, 81},
		{"many writes at once", 0, make([]store.Command, 512), 512},
		{"a transaction", 0, transaction, 65},
		{"a tick between writes", expirePause, tick, 401},
		{"a tick while nobody writes", expirePause, tick, 0},
	} {
		now = now.Add(entry.after)
		if got := pace.next(now, entry.commands); got != entry.want {
			t.Errorf("%s: the limit is %d, want %d", entry.name, got, entry.want)
		}
	}
}

func TestWritesRemoveFewOverdueRows(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 3, nil)
		c := s.nodes[s.leader()]
		storeExpiringRows(t, c, 6*store.MaxExpirations)
		isPaced := false
		eventually(t, "all rows to expire", func() bool {
			before := c.View()
			s.mustPut("k", "v")
			isPaced = isPaced || (before.HasOverdueRows() && c.View().HasOverdueRows() &&
				before.Keys()-c.View().Keys() < store.MaxExpirations)
			return c.View().Keys() == 1
		})
		if !isPaced {
			t.Error("each write removed as many rows as it could")
		}
	})
}

// storeExpiringRows stores rows that all expire at the same time.
func storeExpiringRows(t *testing.T, c *Controller, rows int) {
	all := &store.Transaction{}
	for i := range rows {
		all.Then = append(all.Then, store.Command{Kind: store.CommandPut, Key: fmt.Append(nil, "row", i), TTL: 100})
	}
	_, err := c.Propose(t.Context(), store.Command{Kind: store.CommandTransact, Key: all.Then[0].Key, Transaction: all})
	if err != nil {
		t.Fatal(err)
	}
}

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
		if _, held := v.Get(lock.Key); !held || v.Count(store.KeyRange{}) != 1 || !v.HasHiddenRows() {
			t.Errorf("the first read sees %d of %d rows, want only the lock while the others are removed",
				v.Count(store.KeyRange{}), v.Keys())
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
		late, entries := time.Since(deadline), c.View().Index()-applied.Receipt.Index
		if late.Abs() > 10*time.Millisecond || entries != 1 {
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
			must(t, leader.HoldWrites(t.Context(), kv.Hold{ID: "test"}))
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
