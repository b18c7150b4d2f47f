//go:build integration && nightly

package netns_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
	"github.com/kvorum/kvorum/jepsen-lite/internal/netns"
)

// startShard starts a shard of three real nodes, each in its own network namespace.
func startShard(ctx context.Context, t *testing.T) (*cluster.Cluster, *netns.Network) {
	t.Helper()
	n, err := netns.New(ctx, cluster.Names(3)...)
	check(t, err)
	t.Cleanup(func() { check(t, n.Close()) })
	dir := t.TempDir()
	binary, err := cluster.Build(ctx, dir, false)
	check(t, err)
	c, err := cluster.New(cluster.Options{
		Binary: binary, Dir: dir, Shards: 1, Nodes: 3, Flags: cluster.FastRaft(),
		Place: func(name string) cluster.Place {
			return cluster.Place{Host: n.Address(name).String(), Command: n.Command(name)}
		},
	})
	check(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(c.LogTails(30))
		}
		check(t, c.Close())
	})
	check(t, c.Start(ctx))
	return c, n
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// put waits until one of the nodes has acknowledged a write.
func put(ctx context.Context, nodes []*cluster.Node, key, value string) error {
	return cluster.WaitFor(ctx, "an acknowledged write", func(ctx context.Context) error {
		var said []error
		for _, n := range nodes {
			short, cancel := context.WithTimeout(ctx, 2*time.Second)
			reply, err := n.Put(short, key, value)
			cancel()
			if err == nil && reply.Status/100 == 2 {
				return nil
			}
			said = append(said, fmt.Errorf("%s: %s, %w", n.Name, reply, err))
		}
		return errors.Join(said...)
	})
}

// agree waits until every node returns the value in a linearizable read.
func agree(ctx context.Context, nodes []*cluster.Node, key, value string) error {
	return cluster.WaitFor(ctx, "all nodes to serve "+value, func(ctx context.Context) error {
		for _, n := range nodes {
			reply, err := n.Get(ctx, key)
			if err != nil || string(reply.Body) != value {
				return fmt.Errorf("%s: %s, %w", n.Name, reply, err)
			}
		}
		return nil
	})
}

func names(nodes []*cluster.Node) (all []string) {
	for _, n := range nodes {
		all = append(all, n.Name)
	}
	return all
}

// cutLeader cuts links of the current leader until the other nodes have elected a new one and
// acknowledged a write. The old leader must not acknowledge any write in this time. Then it heals
// the cut, and waits until there is one leader and all nodes return the same value.
func cutLeader(
	ctx context.Context,
	t *testing.T,
	c *cluster.Cluster,
	n *netns.Network,
	round int,
	partition func([]string, string) []netns.Link,
) {
	t.Helper()
	old, err := c.Leader(ctx, 0)
	check(t, err)
	check(t, put(ctx, c.Nodes, "key", fmt.Sprint("before ", round)))
	start := time.Now()
	f, err := n.Cut(ctx, partition(names(c.Nodes), old.Name)...)
	check(t, err)
	next, err := c.LeaderAmong(ctx, 0, c.Others(old))
	check(t, err)
	elected := time.Since(start)
	value := fmt.Sprint("during ", round)
	check(t, put(ctx, c.Others(old), "key", value))
	served := time.Since(start)
	short, cancel := context.WithTimeout(ctx, 2*time.Second)
	if reply, err := old.Put(short, "another", "x"); err == nil && reply.Status/100 == 2 {
		t.Errorf("the cut leader %s acknowledged a write: %s", old.Name, reply)
	}
	cancel()
	dropped, err := f.Dropped(ctx)
	check(t, err)
	for i, packets := range dropped {
		if packets == 0 {
			t.Errorf("nothing was dropped on %v", f.Links[i])
		}
	}
	check(t, f.Heal(ctx))
	healed := time.Now()
	last, err := c.Leader(ctx, 0)
	check(t, err)
	after := fmt.Sprint("after ", round)
	check(t, put(ctx, c.Nodes, "key", after))
	check(t, agree(ctx, c.Nodes, "key", after))
	t.Logf("%s cut: %s leads after %s, a write acknowledged after %s, packets dropped %v; healed: "+
		"%s leads, all agree after %s",
		old.Name, next.Name, elected.Round(time.Millisecond), served.Round(time.Millisecond), dropped, last.Name,
		time.Since(healed).Round(time.Millisecond))
}

// TestAnotherLeaderIsElectedDuringACut isolates the leader completely, or cuts only the packets
// from it or to it. Each time a new leader must be elected, and there must be a single leader after
// the cut.
func TestAnotherLeaderIsElectedDuringACut(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	c, n := startShard(ctx, t)
	for round, partition := range []func([]string, string) []netns.Link{netns.One, netns.Mute, netns.Deaf} {
		cutLeader(ctx, t, c, n, round, partition)
	}
}
