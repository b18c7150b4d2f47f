package node_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/store"
)

// shapedCluster has three nodes with default timeouts, each of which should lead one shard.
type shapedCluster struct {
	*cluster
	shaper memnet.Shaper
}

func newShapedCluster(t *testing.T) *shapedCluster {
	c := &shapedCluster{}
	options := inMemory(3, node.Config{ShardCount: 3, Tuning: node.DefaultTuning()})
	options.Shaper = &c.shaper
	c.cluster = newCluster(t, options)
	c.Nodes[0].Await("spread the leaders", c.leadersAreSpread)
	time.Sleep(2 * time.Second) // the nodes register
	return c
}

func (c *shapedCluster) replica(node int, shard wire.Shard) *controller.Controller {
	return c.Nodes[node].Replicas().Get(shard).Controller()
}

// leader returns the node that leads a shard in the latest term, and that term; -1 if none does.
func (c *shapedCluster) leader(shard wire.Shard) (node int, term uint64) {
	node = -1
	for i := range c.Nodes {
		if r := c.replica(i, shard); r.Leading() && r.Status().Term > term {
			node, term = i, r.Status().Term
		}
	}
	return node, term
}

func (c *shapedCluster) leadersAreSpread() bool {
	leaders := make([]int, 3)
	for shard := range leaders {
		leaders[shard], _ = c.leader(wire.Shard(shard))
	}
	slices.Sort(leaders)
	return slices.Equal(leaders, []int{0, 1, 2})
}

// terms is the sum over all shards.
func (c *shapedCluster) terms() (sum uint64) {
	for shard := range wire.Shard(3) {
		_, term := c.leader(shard)
		sum += term
	}
	return sum
}

// keepWriting has some writers put values of this size into shard 0, each at most twice a second.
func (c *shapedCluster) keepWriting(writers, size int) {
	var writing sync.WaitGroup
	c.t.Cleanup(writing.Wait)
	for range writers {
		writing.Go(func() {
			for ctx := c.t.Context(); ctx.Err() == nil; {
				next := time.After(time.Second / 2)
				if leader, _ := c.leader(0); leader >= 0 {
					_, _ = c.replica(leader, 0).Propose(ctx, store.Command{
						Kind:  store.CommandPut,
						Key:   []byte{0},
						Value: make([]byte, size),
					})
				}
				<-next
			}
		})
	}
}

// slowDownLeader gives the leader of shard 0 this link, and returns it when it was replaced.
func (c *shapedCluster) slowDownLeader(link memnet.Link) (slow int) {
	c.t.Helper()
	slow, _ = c.leader(0)
	c.shaper.Set(c.Nodes[slow].Host, link)
	start := time.Now()
	c.Nodes[slow].Await("been replaced", func() bool {
		leader, _ := c.leader(0)
		return leader >= 0 && leader != slow
	})
	c.t.Log("replaced after", time.Since(start))
	if time.Since(start) > 5*time.Second {
		c.t.Error("that is more than 5 s")
	}
	return slow
}

var (
	narrowLink = memnet.Link{BytesPerSecond: 16_000}
	queuedLink = memnet.Link{BytesPerSecond: 16_000, Queue: 300 * time.Millisecond}
	longLink   = memnet.Link{Delay: 300 * time.Millisecond}
)

func TestLeaderBehindSlowLinkIsReplaced(t *testing.T) {
	for name, link := range map[string]memnet.Link{
		"small messages pass": {BytesPerSecond: 40_000},
		"all messages wait":   queuedLink,
		"long delay":          longLink,
	} {
		memnet.Run(t, name, func(t *testing.T) {
			c := newShapedCluster(t)
			c.keepWriting(2, 30_000)
			c.slowDownLeader(link)
			c.keepsLeaders(80 * time.Second) // longer than the node is avoided
		})
	}
}

func (c *shapedCluster) keepsLeaders(length time.Duration) {
	c.t.Helper()
	before := c.terms()
	time.Sleep(length)
	if now := c.terms(); now != before {
		c.t.Fatalf("within %v the sum of the terms went from %d to %d", length, before, now)
	}
}

// The link is slow only while the node leads, so no probe can warn the balancer.
func TestSlowNodeIsAvoidedLongerEachTime(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newShapedCluster(t)
		for _, avoided := range []time.Duration{time.Minute, 2 * time.Minute} {
			c.must(c.transfer(0, 0))
			c.shaper.Set(c.Nodes[c.slowDownLeader(longLink)].Host, memnet.Link{})
			time.Sleep(avoided)
			if c.leadersAreSpread() {
				t.Fatalf("n1 leads again within %v", avoided)
			}
			c.Nodes[0].Await("become a leader again", c.leadersAreSpread)
		}
	})
}

func (c *shapedCluster) transfer(shard wire.Shard, to int) error {
	leader, _ := c.leader(shard)
	err := c.replica(leader, shard).TransferLeadership(c.t.Context(), c.Nodes[to].Name())
	if err == nil {
		c.Nodes[to].Await("begun its term", c.replica(to, shard).Leading)
	}
	return err
}

func TestNextSlowLeaderIsReplacedToo(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newShapedCluster(t)
		for range 3 {
			c.shaper.Set(c.Nodes[c.slowDownLeader(longLink)].Host, memnet.Link{})
			time.Sleep(7 * time.Second)
		}
	})
}

func TestLeadersStayIfNoOtherIsBetter(t *testing.T) {
	const fullQueue = 200 * time.Millisecond
	for name, test := range map[string]struct {
		link          memnet.Link
		writers, size int
	}{
		"all links are narrow": {narrowLink, 2, 10_000},
		"far apart":            {memnet.Link{Delay: 75 * time.Millisecond}, 1, 100},
		"overloaded":           {memnet.Link{BytesPerSecond: 600_000, Queue: fullQueue}, 8, 200_000},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			c := newShapedCluster(t)
			for _, n := range c.Nodes {
				c.shaper.Set(n.Host, test.link)
			}
			c.keepWriting(test.writers, test.size)
			c.keepsLeaders(40 * time.Second)
		})
	}
}

// Clients that fill the link of whichever node leads look like this.
func TestUselessChangeOfLeaderIsNotRepeated(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newShapedCluster(t)
		c.shaper.Set(c.Nodes[c.slowDownLeader(longLink)].Host, memnet.Link{})
		next, term := c.leader(0)
		c.shaper.Set(c.Nodes[next].Host, longLink)
		time.Sleep(30 * time.Second)
		if _, now := c.leader(0); now != term {
			t.Errorf("term %d has become %d", term, now)
		}
	})
}

func TestSlowFollowerChangesNoLeader(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newShapedCluster(t)
		leader, term := c.leader(0)
		slow := (leader + 1) % 3
		c.shaper.Set(c.Nodes[slow].Host, longLink)
		time.Sleep(8 * time.Second)
		err := c.transfer(0, slow)
		if _, now := c.leader(0); now != term || !strings.Contains(fmt.Sprint(err), "very slow") {
			t.Errorf("term %d has become %d; the transfer says %v", term, now, err)
		}
	})
}

func TestBusyLeaderStays(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newShapedCluster(t)
		leader, _ := c.leader(0)
		c.keepWriting(4, 100_000)
		c.shaper.Set(c.Nodes[leader].Host, memnet.Link{Delay: 260 * time.Millisecond})
		c.keepsLeaders(10 * time.Second)
	})
}
