package node_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

// zonedCluster has a node for each word of its zones. One that ends with ~ is non-voting.
type zonedCluster struct {
	*cluster
	admin *client.Client
}

func newZonedCluster(t *testing.T, replicas uint32, zones string) zonedCluster {
	words := strings.Fields(zones)
	options := inMemory(len(words), node.Config{Replicas: replicas, Tuning: node.DefaultTuning()})
	options.Change = func(i int, cfg *node.Config) { cfg.Zone, cfg.NonVoting = strings.CutSuffix(words[i], "~") }
	c := newCluster(t, options)
	return zonedCluster{c, c.Connect(client.Config{})}
}

// awaitShards waits until something holds of what the leader of each shard says.
func (c zonedCluster) awaitShards(what string, holds func(leader wire.NodeStatus, table wire.Table) bool) {
	c.t.Helper()
	c.Nodes[0].Await(what, func() bool {
		time.Sleep(500 * time.Millisecond)
		status, err := c.admin.ClusterStatus(c.t.Context())
		return err == nil && len(status.Table.Splits) == 0 &&
			!slices.ContainsFunc(status.Shards, func(s wire.ShardStatus) bool {
				return !slices.ContainsFunc(s.Replicas, func(r wire.ReplicaStatus) bool {
					return r.ID == s.Leader && holds(*r.Status, status.Table)
				})
			})
	})
}

func (c zonedCluster) awaitVoters(voters int) {
	c.t.Helper()
	c.awaitShards(fmt.Sprint("got ", voters, " voters"), func(s wire.NodeStatus, _ wire.Table) bool {
		return len(s.Configuration.Voters) == voters && len(s.Configuration.Learners) == 0
	})
}

func (c zonedCluster) changeSettings(change wire.SettingsChange) {
	c.t.Helper()
	_, err := c.admin.ChangeSettings(c.t.Context(), change)
	c.must(err)
}

// keepCounting adds 1 to a key of each shard until stop is called. None may fail or be lost.
func (c zonedCluster) keepCounting() (stop func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for want := int64(1); ctx.Err() == nil; want++ {
			for _, key := range []string{"count-a", "count-b"} {
				if got, _, err := c.admin.Increment(c.t.Context(), key, 1); err != nil || got != want {
					c.t.Errorf("%s is %d, want %d (%v)", key, got, want, err)
					return
				}
			}
			time.Sleep(200 * time.Millisecond)
		}
	}()
	return func() {
		cancel()
		<-done
	}
}

func TestNumberOfReplicasChangesWhileClientsWrite(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newZonedCluster(t, 5, "a b c a b")
		defer c.keepCounting()()
		time.Sleep(5 * time.Second) // the balancer would have removed voters by now
		c.awaitVoters(5)
		for _, replicas := range []uint32{1, 3} {
			c.changeSettings(wire.SettingsChange{Replicas: &replicas})
			c.awaitVoters(int(replicas))
		}
	})
}

func TestFiveReplicasSurviveTheLossOfTheZoneOfLeaders(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newZonedCluster(t, 3, "a b c a b")
		c.changeSettings(wire.SettingsChange{Replicas: new(uint32(5)), LeaderZone: new("b")})
		c.awaitVoters(5)
		c.awaitShards("moved the leaders", func(s wire.NodeStatus, table wire.Table) bool {
			return table.ZoneOf(s.Node) == "b"
		})
		c.Links.CutOff(c.Nodes[1].Host, c.Nodes[4].Host)
		for _, key := range []string{"a", "b"} {
			_, err := c.Connect(client.Config{}, c.Nodes[0]).Put(t.Context(), key, nil)
			c.must(err)
		}
	})
}

// awaitReadReplicas waits until each shard has three voters, and a read replica on n4.
func (c zonedCluster) awaitReadReplicas() {
	c.t.Helper()
	c.awaitShards("got read replicas", func(s wire.NodeStatus, table wire.Table) bool {
		members, own := s.Configuration, c.Nodes[3].Replicas().Get(s.Shard)
		if slices.ContainsFunc(members.Voters, func(id string) bool { return kv.NodeOf(id) == "n4" }) {
			c.t.Fatalf("n4 votes in shard %d", s.Shard)
		}
		return own != nil && len(members.Voters) == 3 &&
			slices.Equal(members.Learners, []string{own.Controller().ID()}) && len(table.ReadReplicas[s.Shard]) == 1
	})
}

// expectLocalReads reads a key of each shard at n4 in each way.
func (c zonedCluster) expectLocalReads(value string) {
	c.t.Helper()
	far := c.Connect(client.Config{}, c.Nodes[3])
	for _, key := range []string{"a", "b", "c", "d"} {
		_, err := far.Put(c.t.Context(), key, []byte(value))
		c.must(err)
		for _, option := range []client.Option{
			client.Consistency(wire.Linearizable), client.MaxStale(time.Second), client.Consistency(wire.Stale),
		} {
			item, err := far.Get(c.t.Context(), key, option)
			if err != nil || string(item.Value) != value || item.Receipt.Node != "n4" {
				c.t.Errorf("%s: %q from %s (%v)", key, item.Value, item.Receipt.Node, err)
			}
		}
	}
}

func TestReadReplicasServeFollowSplitsAndHeal(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newZonedCluster(t, 3, "a b c d~")
		c.awaitReadReplicas()
		c.expectLocalReads("at first")
		_, err := c.admin.SplitShard(t.Context(), 1)
		c.must(err)
		c.Nodes[3].Await("got the new shard", func() bool { return c.Nodes[3].Replicas().Get(2) != nil })
		c.awaitReadReplicas()
		c.expectLocalReads("after a split")
		c.must(c.Nodes[3].Close(t.Context()))
		c.Nodes[3].Wipe()
		c.Nodes[3].Start()
		c.awaitReadReplicas()
		time.Sleep(time.Second) // the last one catches up
		c.expectLocalReads("after the loss of the disk")
	})
}

func TestWatchAtANonVotingNode(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newZonedCluster(t, 3, "a b c d~")
		c.awaitReadReplicas()
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		for event, err := range c.Connect(client.Config{}, c.Nodes[3]).Watch(ctx, client.WatchOptions{Key: "a"}) {
			if c.must(err); event.Kind == wire.EventPut {
				break
			}
			_, err = c.admin.Put(ctx, "a", nil)
			c.must(err)
		}
	})
}

// TestReadReplicaCountsForNoMajority: with it, the leader would have two of three.
func TestReadReplicaCountsForNoMajority(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newZonedCluster(t, 3, "a b c d~")
		c.awaitReadReplicas()
		c.expectLocalReads("old")
		leader := slices.IndexFunc(c.Nodes, func(n *testcluster.Node) bool {
			return n.Replicas().Get(1).Controller().Leading()
		})
		c.Links.CutOff(c.Nodes[leader].Host, c.Nodes[3].Host)
		for _, n := range []*testcluster.Node{c.Nodes[3], c.Nodes[leader]} { // in the time of the leader's lease
			kv := c.Connect(client.Config{Timeout: 200 * time.Millisecond}, n)
			if _, err := kv.Get(t.Context(), "a"); err == nil {
				t.Errorf("%s has answered a linearizable read", n.Name())
			}
			item, err := kv.Get(t.Context(), "a", client.Consistency(wire.Stale))
			if err != nil || string(item.Value) != "old" {
				t.Errorf("a stale read at %s: %q (%v)", n.Name(), item.Value, err)
			}
		}
		_, err := c.Connect(client.Config{Timeout: 5 * time.Second}, c.Nodes[3]).Put(t.Context(), "a", nil)
		if err == nil {
			t.Error("a write was acknowledged")
		}
	})
}
