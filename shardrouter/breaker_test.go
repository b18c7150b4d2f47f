package shardrouter

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
)

// Twenty clients repeat their requests for a shard without a leader.
func TestOnlyOneRequestWaitsForAShardThatIsLongDead(t *testing.T) {
	for _, name := range []string{"writes", "reads"} {
		t.Run(name, func(t *testing.T) {
			withStubs(t, func(t *testing.T, c *stubCluster) {
				c.dir.Install(tableWith(membersAt("n0", "n1", "n2")))
				var hasLeader atomic.Bool
				try := func(context.Context, kv.Target) error {
					if hasLeader.Load() {
						return nil
					}
					return &wire.Error{Code: wire.CodeNoLeader}
				}
				request := func(ctx context.Context) error {
					if name == "writes" {
						return c.shards.Write(ctx, 0, try)
					}
					return c.shards.readWith(ctx, 0, readOptions{needsLeader: true}, try)
				}
				var waiting atomic.Int64
				var clients sync.WaitGroup
				ctx, stop := context.WithCancel(t.Context())
				for i := range 20 {
					clients.Go(func() {
						for await.Sleep(ctx, time.Second+time.Duration(i)*time.Millisecond) {
							attempt, cancel := context.WithTimeout(ctx, 5*time.Second)
							waiting.Add(1)
							_ = request(attempt)
							waiting.Add(-1)
							cancel()
						}
					})
				}
				await.Sleep(ctx, stubLeaderWait+500*time.Millisecond)
				if n := waiting.Load(); n != 20 {
					t.Errorf("%d requests wait within --leader-wait, want all", n)
				}
				await.Sleep(ctx, 2*time.Second)
				for range 100 {
					if await.Sleep(ctx, 333*time.Millisecond+1); waiting.Load() > 1 {
						t.Errorf("%d requests wait, want at most one", waiting.Load())
						break
					}
				}
				hasLeader.Store(true)
				c.elect(c.n1)
				await.Sleep(ctx, 200*time.Millisecond)
				if err := request(ctx); err != nil || c.shards.breakers.isOpen(0) {
					t.Errorf("after the election: %v, and the breaker is open: %t", err, c.shards.breakers.isOpen(0))
				}
				stop()
				clients.Wait()
			})
		})
	}
}

func TestSlowReadsDoNotOpenTheBreaker(t *testing.T) {
	withStubs(t, func(t *testing.T, c *stubCluster) {
		c.dir.Install(tableWith(membersAt("n0", "n1", "n2")))
		c.elect(c.n1)
		timesOut := func(context.Context, kv.Target) error { return &wire.Error{Code: wire.CodeReadTimeout} }
		for range 3 {
			_ = c.shards.readWith(t.Context(), 0, readOptions{needsLeader: true}, timesOut)
			if c.shards.breakers.isOpen(0) {
				t.Fatal("the breaker is open, although the shard has a leader")
			}
		}
	})
}

func TestSuccessorOfAFrozenLeaderIsFoundAtOnce(t *testing.T) {
	withStubs(t, func(t *testing.T, c *stubCluster) {
		c.dir.Install(tableWith(membersAt("n0", "n1", "n2")))
		c.n2.fault = neverAnswers
		time.AfterFunc(50*time.Millisecond, func() { c.elect(c.n1) })
		if took := c.want(c.shards.Write, "n1", ""); took > 100*time.Millisecond {
			t.Errorf("the write took %v", took)
		}
	})
}

func TestWriteIsNotSentToALeaderThatMayBeFrozen(t *testing.T) {
	withStubs(t, func(t *testing.T, c *stubCluster) {
		c.dir.Install(tableWith(membersAt("n0", "n1", "n2")))
		c.elect(c.n2)
		c.local, c.isLeaderLate, c.n2.fault = c.n0, true, neverAnswers
		time.AfterFunc(300*time.Millisecond, func() { c.elect(c.n1) })
		c.want(c.shards.Write, "n1", "")
	})
}
