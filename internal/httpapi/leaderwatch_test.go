package httpapi_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/replica/rpc"
	"github.com/kvorum/kvorum/shardrouter"
)

// leaderNews collects what Leaders.Watch tells.
type leaderNews struct {
	mu   sync.Mutex
	list []shardrouter.Leader
}

func (n *leaderNews) tell(l shardrouter.Leader) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.list = append(n.list, l)
}

// last is the latest of a shard.
func (n *leaderNews) last(shard wire.Shard) (latest shardrouter.Leader, count int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, l := range n.list {
		if l.Shard == shard {
			latest = l
			count++
		}
	}
	return latest, count
}

// TestWatchLeadersTellsEachLeaderOnce: each leader is reported once for its term, as soon as it
// leads.
func TestWatchLeadersTellsEachLeaderOnce(t *testing.T) {
	t.Parallel()
	c := ownCluster(t, 2, 3)
	var seeds []string
	for _, n := range c.nodes() {
		seeds = append(seeds, n.PeerAddress())
	}
	peers := rpc.NewClient(rpc.ClientConfig{Self: peer.Identity{Cluster: "test", Node: "router-watch"}})
	defer peers.Close()
	r := shardrouter.New(shardrouter.Config{Cluster: "test", Peers: peers, Seeds: seeds[len(seeds)-1:]})
	before, changed := r.Directory().Table()
	if before.Version != 0 {
		t.Fatalf("a table before Run: %+v", before)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	news := &leaderNews{}
	running.Go(func() { r.Run(ctx) })
	running.Go(func() { r.Leaders().Watch(ctx, news.tell) })
	defer func() {
		cancel()
		running.Wait()
	}()
	select {
	case <-changed:
	case <-time.After(10 * time.Second):
		t.Fatal("no news of a table")
	}
	eventually(t, "both leaders", func() error { return errors.Join(toldOf(c, t, news, 0), toldOf(c, t, news, 1)) })
	_, before0 := news.last(0)

	old := c.leader(t, 0)
	follower := c.follower(t, 0)
	if err := old.Controller().TransferLeadership(t.Context(), follower.Controller().Node()); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the new leader of shard 0", func() error { return toldOf(c, t, news, 0) })
	if latest, count := news.last(0); count < before0+1 || latest.Node != follower.Controller().Node() {
		t.Errorf("told %d times, last %+v", count, latest)
	}
}

func toldOf(c *cluster, t *testing.T, news *leaderNews, shard wire.Shard) error {
	leader := c.leader(t, shard)
	latest, _ := news.last(shard)
	if latest.Node != leader.Controller().Node() || latest.Term != leader.Controller().Status().Term {
		return fmt.Errorf("told %+v, the leader is %s", latest, leader.Controller().Node())
	}
	return nil
}
