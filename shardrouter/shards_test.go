package shardrouter

import (
	"context"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
)

func TestWriteFollowsLeaderHint(t *testing.T) {
	withStubs(t, func(t *testing.T, c *stubCluster) {
		c.elect(c.n0)
		c.n0.answer = refuses(wire.CodeMisdirected, "n2")
		c.want(c.shards.Write, "n0 n2", "")
		c.want(c.shards.Write, "n2", "")
	})
}

func TestProvenRefusalIsRetried(t *testing.T) {
	for _, code := range []wire.Code{wire.CodeNoLeader, wire.CodeNotReady, wire.CodeDraining, wire.CodeDiskStalled} {
		withStubs(t, func(t *testing.T, c *stubCluster) {
			c.elect(c.n0)
			c.n0.answer = func(context.Context) error {
				c.elect(c.n1)
				return &wire.Error{Code: code}
			}
			c.want(c.shards.Write, "n0 n1", "")
		})
	}
}

func TestRefusalsAreBounded(t *testing.T) {
	withStubs(t, func(t *testing.T, c *stubCluster) {
		c.elect(c.n0)
		c.n0.answer = refuses(wire.CodeMisdirected, "n1")
		c.n1.answer = refuses(wire.CodeMisdirected, "n2")
		c.n2.answer = refuses(wire.CodeMisdirected, "n0")
		c.want(c.shards.Write, "n0 n1 n2", wire.CodeNoLeader)
	})
}

// Refusals of the local leader are not counted. They must not make a busy loop.
func TestWriteEndsWhenLeaderKeepsRefusing(t *testing.T) {
	withStubs(t, func(t *testing.T, c *stubCluster) {
		c.local, c.n0.answer = c.n0, refuses(wire.CodeDiskStalled, "")
		c.elect(c.n0)
		if took := c.want(c.shards.Write, "n0( n0){3,50}", wire.CodeDiskStalled); took != stubLeaderWait {
			t.Errorf("gave up after %v", took)
		}
	})
}

func TestWriteAtHangingLeaderEndsAsUnknown(t *testing.T) {
	withStubs(t, func(t *testing.T, c *stubCluster) {
		c.leaders.querySeeds(t.Context())
		c.leaders.Learn(0, "n0")
		c.n0.fault = neverAnswers
		c.elect(c.n1)
		if took := c.want(c.shards.Write, "n0", wire.CodeUnknownOutcome); took > 2*time.Second {
			t.Errorf("waited %v though another node leads", took)
		}
		c.want(c.shards.Write, "n1", "")
	})
}

// A write stays at the slow leader that it was sent to. Later writes find the new leader.
func TestOtherWritesLeaveSlowLeader(t *testing.T) {
	withStubs(t, func(t *testing.T, c *stubCluster) {
		c.elect(c.n0)
		c.n0.answer = func(ctx context.Context) error {
			c.elect(c.n1)
			await.Sleep(ctx, 2*suspectAfter)
			c.n0.answer = nil
			c.want(c.shards.Write, "n1", "")
			return ctx.Err()
		}
		c.want(c.shards.Write, "n0", "")
	})
}

func TestWriteWithoutLeaderIsNotApplied(t *testing.T) {
	withStubs(t, func(t *testing.T, c *stubCluster) {
		if took := c.want(c.shards.Write, "", wire.CodeNoLeader); took != stubLeaderWait {
			t.Errorf("gave up after %v", took)
		}
		for _, r := range c.replicas {
			r.answer = refuses(wire.CodeMisdirected, "")
		}
		c.want(c.shards.Read, "(n0 n1 n2 ?)+", wire.CodeNoLeader)
	})
}

// The election takes half of the request's time, which is more than two rounds take by default.
func TestWriteWaitsForElection(t *testing.T) {
	for _, fault := range []func(context.Context) error{isDown, hasVanished} {
		withStubs(t, func(t *testing.T, c *stubCluster) {
			c.elect(c.n0)
			c.want(c.shards.Write, "n0", "")
			c.n0.fault = fault
			time.AfterFunc(5*time.Second, func() { c.elect(c.n2) })
			c.want(c.shards.Write, "n0 n2", "")
		})
	}
}

// Two of three replicas answer, so the error must not say that none could be reached.
func TestUnreachableOldLeaderIsReportedAsNoLeader(t *testing.T) {
	withStubs(t, func(t *testing.T, c *stubCluster) {
		c.elect(c.n0)
		c.want(c.shards.Write, "n0", "")
		c.n0.fault = isDown
		c.want(c.shards.Write, "n0", wire.CodeNoLeader)
	})
}

// During a transfer the old leader refuses writes, but still says that it leads. The write must not
// use up its three refusals on it.
func TestWriteWaitsForLeadershipTransfer(t *testing.T) {
	withStubs(t, func(t *testing.T, c *stubCluster) {
		c.elect(c.n0)
		c.n0.answer = refuses(wire.CodeMisdirected, "")
		time.AfterFunc(stubLeaderWait/4, func() { c.elect(c.n1) })
		c.want(c.shards.Write, "n0 n1", "")
	})
}

// When the local replica learns of a leader, that ends a pause, and also a query that waits for a
// replica that does not answer.
func TestWaitingWriteGoesOnWithNewLeader(t *testing.T) {
	for _, fault := range []func(context.Context) error{nil, neverAnswers} {
		withStubs(t, func(t *testing.T, c *stubCluster) {
			c.local, c.n2.fault = c.n0, fault
			c.leaders.querySeeds(t.Context())
			time.AfterFunc(time.Second, func() { c.elect(c.n1) })
			if took := c.want(c.shards.Write, "n1", ""); took != time.Second {
				t.Errorf("went on after %v", took)
			}
		})
	}
}

func TestWaitingReadGoesOnWithNewLeader(t *testing.T) {
	withStubs(t, func(t *testing.T, c *stubCluster) {
		c.local = c.n0
		c.n0.answer = func(context.Context) error {
			if c.n0.Leader() == "" {
				return &wire.Error{Code: wire.CodeNoLeader}
			}
			return nil
		}
		time.AfterFunc(time.Second, func() { c.elect(c.n1) })
		if took := c.want(c.shards.Read, "n0( n0)+", ""); took != time.Second {
			t.Errorf("went on after %v", took)
		}
	})
}

// A watch or a backup reads many shards. It must not wait for a lagging local replica in each.
func TestLocalReplicaThatLagsIsTriedLast(t *testing.T) {
	withStubs(t, func(t *testing.T, c *stubCluster) {
		c.local, c.n0.answer = c.n0, refuses(wire.CodeReadTimeout, "")
		c.dir.LearnMembers(wire.NodeStatus{Members: membersAt("n1", "n0")})
		c.want(c.shards.Read, "n0 n1", "")
		c.want(c.shards.Read, "n1", "")
	})
}

func TestLocalReplicaThatStartsIsTriedLast(t *testing.T) {
	withStubs(t, func(t *testing.T, c *stubCluster) {
		c.leaders.querySeeds(t.Context())
		c.elect(c.n2)
		c.local, c.n0.isStarting, c.n1.fault, c.n2.fault = c.n0, true, isDown, isDown
		c.want(c.shards.Read, "n2 n1 n0", "")
	})
}

// Found by the simulator, seed 9520: each read went to a replica with a full disk, and its client
// gave up before another replica was tried.
func TestReplicaThatKeptAReadWaitingIsTriedLast(t *testing.T) {
	gaveUp := &kv.TransportError{Sent: true, Err: context.Canceled}
	for _, first := range []struct {
		took time.Duration
		err  error
		next string
	}{
		{time.Second, &wire.Error{Code: wire.CodeReadTimeout}, "n1"},
		{time.Second, gaveUp, "n1"},
		{time.Millisecond, gaveUp, "n0"},
		{time.Second, nil, "n0"},
	} {
		withStubs(t, func(t *testing.T, c *stubCluster) {
			c.n0.answer = func(ctx context.Context) error {
				await.Sleep(ctx, first.took)
				c.n0.answer = nil
				return first.err
			}
			c.want(c.shards.Read, "n0( n1)?", "")
			c.want(c.shards.Read, first.next, "")
		})
	}
}

func TestReadHasTimeForASecondReplica(t *testing.T) {
	for request, want := range map[time.Duration]time.Duration{0: 3 * time.Second, 2 * time.Second: time.Second} {
		if got := (Config{RequestTimeout: request}).WithDefaults().ReadAttempt; got != want {
			t.Errorf("request timeout %v: an attempt may take %v, want %v", request, got, want)
		}
	}
}
