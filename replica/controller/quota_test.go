package controller

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/store"
)

// TestMemoryQuota: puts are refused beyond the quota; deletes and reads go on, and deletes make
// space.
func TestMemoryQuota(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 3, func(_ int, cfg *Config) {
			neverElects(cfg)
			cfg.MemoryQuota = 1 << 20
			cfg.Tuning.LogCacheBytes = 64 << 10
		})
		s.electFirst(0)
		c := s.nodes[0]
		ctx := context.Background()
		large := strings.Repeat("x", 32<<10)
		stored := 0
		var err error
		for ; stored < 100; stored++ {
			if _, err = c.Propose(ctx, put(fmt.Sprint("k", stored), large)); err != nil {
				break
			}
		}
		if !errors.Is(err, newError(wire.CodeMemoryQuota, "")) || err.(*Error).Outcome() != wire.NotApplied {
			t.Fatalf("after %d puts: %v", stored, err)
		}
		if stored < 20 || c.MemoryUsed() > c.cfg.MemoryQuota+uint64(len(large))*2 {
			t.Fatalf("%d puts fitted, %d bytes used of %d", stored, c.MemoryUsed(), c.cfg.MemoryQuota)
		}
		view, _, err := c.Read(ctx, ReadOptions{})
		if err != nil || value(view, "k0") != large {
			t.Fatalf("reads must go on: %v", err)
		}
		for n := range stored / 2 {
			command := store.Command{Kind: store.CommandDelete, Key: []byte(fmt.Sprint("k", n))}
			if n%2 == 0 {
				command = store.Command{
					Kind:        store.CommandTransact,
					Key:         command.Key,
					Transaction: &store.Transaction{Then: []store.Command{command}},
				}
			}
			if _, err := c.Propose(ctx, command); err != nil {
				t.Fatalf("deletes must go on: %v", err)
			}
		}
		if _, err := c.Propose(ctx, put("again", large)); err != nil {
			t.Fatalf("deletes made space: %v", err)
		}
	})
}

// TestOnlyDataUsesUpTheQuota: neither idempotency keys nor the log cache can take the space of
// data. Nobody could give it back by deleting keys.
func TestOnlyDataUsesUpTheQuota(t *testing.T) {
	const quota = 128 << 10
	for name, write := range map[string]func(n int) store.Command{
		"idempotency keys": func(n int) store.Command {
			return store.Command{
				Kind:           store.CommandDelete,
				Key:            fmt.Append(nil, "absent", n),
				IdempotencyKey: fmt.Sprint(n),
			}
		},
		"log cache": func(int) store.Command { return put("same", strings.Repeat("x", 100)) },
	} {
		memnet.Run(t, name, func(t *testing.T) {
			s := newTestShard(t, 1, func(_ int, cfg *Config) {
				cfg.MemoryQuota = quota
				cfg.Tuning.LogCacheBytes = 4 * quota
			})
			c := s.nodes[s.leader()]
			beside := func() uint64 { return c.View().IdempotencyBytes() }
			if name == "log cache" {
				beside = c.stores.Log.CachedBytes
			}
			for n := 0; beside() <= quota; {
				var writes []*Proposal
				for range 100 {
					writes = append(writes, c.Start(write(n)))
					n++
				}
				for _, w := range writes {
					if _, err := w.Wait(t.Context()); err != nil {
						t.Fatalf("%d bytes beside the data: %v", beside(), err)
					}
				}
			}
			if _, err := c.Propose(t.Context(), put("new", "v")); err != nil {
				t.Errorf("%d bytes of data, %d beside it: %v", c.View().DataBytes(), beside(), err)
			}
		})
	}
}

// TestQuotaHoldsInBursts: writes that wait or are in flight have their space before anybody else
// gets it, so a burst ends within the quota, whatever the size of its values; what is refused only
// because of others may be sent again.
func TestQuotaHoldsInBursts(t *testing.T) {
	const quota = 1 << 20
	for name, size := range map[string]int{"large values": 64 << 10, "tiny values": 1} {
		memnet.Run(t, name, func(t *testing.T) {
			s := newHeldShard(t, func(cfg *Config) {
				cfg.MemoryQuota = quota
				cfg.Tuning.BatchBytes = 512 << 10
				cfg.Tuning.LogCacheBytes = 256 << 10
				// the whole burst is stored in it, on a slow machine too
				cfg.Tuning.ProposalTimeout = time.Minute
			})
			c := s.nodes[0]
			value := strings.Repeat("x", size)
			var burst []*Proposal
			for n := range min(8000, 16*quota/size) {
				burst = append(burst, c.Start(put(fmt.Sprint("burst", n), value)))
				if used := c.MemoryUsed(); used > quota {
					t.Fatalf("%d bytes are used of %d after %d writes", used, quota, n+1)
				}
			}
			if held := c.quota.held(); held > quota/2 {
				t.Fatalf("the log took %d bytes: the burst was not under way as a whole", held)
			}
			s.logs[0].release()
			stored := 0
			for n, p := range burst {
				switch _, err := p.Wait(context.Background()); {
				case err == nil:
					stored++
				case !errors.Is(err, newError(wire.CodeOverloaded, "")):
					t.Fatalf("write %d: %v", n, err)
				}
			}
			if used := c.MemoryUsed(); stored == 0 || stored == len(burst) || used > quota {
				t.Errorf("%d of %d stored, %d bytes used of %d", stored, len(burst), used, quota)
			}
			eventually(t, "all reservations to be given back", func() bool { return c.quota.reserved.Load() == 0 })
			t.Logf("%d of %d stored, %d bytes held of %d", stored, len(burst), c.quota.held(), quota)
		})
	}
}

// TestReservationsAreReleased: by each way in which a write can end.
func TestReservationsAreReleased(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newHeldShard(t, func(cfg *Config) { cfg.Tuning.QueueOperations = 2 })
		c := s.nodes[0]
		ctx, cancel := context.WithCancel(context.Background())
		cancelled := []*Proposal{
			c.Start(put("a", "1")),
			c.Start(store.Command{Kind: store.CommandDelete, Key: []byte("b"), IdempotencyKey: "i"}),
		}
		before := c.quota.reserved.Load()
		_, err := c.Start(put("c", "1")).Wait(context.Background())
		if !errors.Is(err, newError(wire.CodeOverloaded, "")) {
			t.Fatal(err)
		}
		if c.quota.reserved.Load() != before || before == 0 {
			t.Errorf("reserved %d, after a refusal by the queue %d", before, c.quota.reserved.Load())
		}
		cancel()
		for _, p := range cancelled {
			if _, err := p.Wait(ctx); !errors.Is(err, newError(wire.CodeOverloaded, "")) {
				t.Fatal(err)
			}
		}
		first := put("first", "takes the window")
		if got, want := c.quota.reserved.Load(), footprint(&first, first.EncodedSize()); got != want {
			t.Errorf("reserved %d when only the write in flight is left, want %d", got, want)
		}
		s.logs[0].release()
		eventually(t, "the write in flight to give its space back", func() bool { return c.quota.reserved.Load() == 0 })
	})
}

// TestFullQuotaAllowsRenewalsAndRepetitions: otherwise all locks would be lost, and a write that
// was applied would be reported as not applied.
func TestFullQuotaAllowsRenewalsAndRepetitions(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var elsewhere atomic.Uint64
		s := newTestShard(t, 1, func(_ int, cfg *Config) { cfg.MemoryElsewhere = elsewhere.Load })
		s.mustPut("plain", "v")
		c := s.nodes[0]
		lock, sequenced := put("lock", "v"), put("sequenced", "v")
		lock.TTL, lock.IdempotencyKey = 60_000, "lock"
		sequenced.WriteID = wire.WriteID{Writer: 1, Number: 1}
		transaction := store.Command{
			Kind:           store.CommandTransact,
			Key:            []byte("t"),
			IdempotencyKey: "t",
			Transaction:    &store.Transaction{Then: []store.Command{put("t", "v")}},
		}
		for _, isFull := range []bool{false, true} {
			for _, command := range []store.Command{lock, sequenced, transaction} {
				if applied, err := c.Propose(t.Context(), command); err != nil || applied.Result.Replayed != isFull {
					t.Errorf("%s, with a full quota %t: %+v, %v", command.Key, isFull, applied.Result, err)
				}
			}
			elsewhere.Store(c.cfg.MemoryQuota)
		}
		_, err := c.Propose(t.Context(), store.Command{Kind: store.CommandSetExpiry, Key: lock.Key, TTL: 60_000})
		if err != nil {
			t.Errorf("the renewal: %v", err)
		}
		sequenced.WriteID.Number++
		for _, command := range []store.Command{
			sequenced,
			{Kind: store.CommandSetExpiry, Key: []byte("plain"), TTL: 60_000},
		} {
			if _, err := c.Propose(t.Context(), command); !errors.Is(err, newError(wire.CodeMemoryQuota, "")) {
				t.Errorf("%s needs more memory, and got %v", command.Key, err)
			}
		}
	})
}
