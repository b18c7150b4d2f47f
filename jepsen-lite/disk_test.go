//go:build integration

package jepsenlite

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

const (
	diskBytes = 96 << 20 // space for a log, snapshots and the reserve
	stall     = 6 * time.Second
)

// clusterOnDisk starts three shards on three nodes. The first node has its data on a separate disk
// and leads all shards. The journal is small, because only a checkpoint notices a full disk.
func clusterOnDisk(ctx context.Context, t *testing.T) (*cluster.Cluster, *cluster.Node, *cluster.Disk) {
	t.Helper()
	c := newCluster(t, 3, 3, "--journal-bytes=262144")
	disk := newDisk(t, c, diskBytes)
	n := c.Nodes[0]
	n.Data = filepath.Join(disk.Mount, "data")
	n.SetFlags("--data=" + n.Data)
	check(t, c.Start(ctx))
	check(t, makeLeader(ctx, c, n))
	return c, n, disk
}

// makeLeader moves the leadership of every shard to n.
func makeLeader(ctx context.Context, c *cluster.Cluster, n *cluster.Node) error {
	return ofEveryShard(ctx, c, n.Name+" to lead", func(ctx context.Context, shard wire.Shard) error {
		leader, err := c.Leader(ctx, shard)
		if err != nil || leader == n {
			return err
		}
		path := fmt.Sprintf("/v1/cluster/shards/%d/transfer-leader", shard)
		reply, err := n.Do(ctx, http.MethodPost, path, []byte(`{"to":"`+n.Name+`"}`), "Content-Type",
			"application/json")
		if err != nil {
			return err
		}
		return fmt.Errorf("transfer: %s", reply)
	})
}

// ofEveryShard waits until the condition holds of every shard, one after another.
func ofEveryShard(
	ctx context.Context, c *cluster.Cluster, what string, condition func(context.Context, wire.Shard) error,
) error {
	for shard := range c.Shards() {
		what := fmt.Sprintf("%s, shard %d", what, shard)
		err := cluster.WaitFor(ctx, what, func(ctx context.Context) error { return condition(ctx, shard) })
		if err != nil {
			return err
		}
	}
	return nil
}

// caughtUp waits until n is ready, its disk has no errors, and its replicas have the same state as
// the leaders.
func caughtUp(ctx context.Context, c *cluster.Cluster, n *cluster.Node) error {
	return ofEveryShard(ctx, c, n.Name+" to recover", func(ctx context.Context, shard wire.Shard) error {
		if err := n.Health(ctx, "ready"); err != nil {
			return err
		}
		leader, err := c.Leader(ctx, shard)
		if err != nil {
			return err
		}
		want, err := leader.Status(ctx, shard)
		if err != nil {
			return err
		}
		got, err := n.Status(ctx, shard)
		if err != nil {
			return err
		}
		if got.Disk != "ok" || got.AppliedIndex < want.AppliedIndex ||
			(got.AppliedIndex == want.AppliedIndex && got.Digest != want.Digest) {
			return fmt.Errorf("disk %s, applied %d, digest %s; the leader %s has applied %d, digest %s",
				got.Disk, got.AppliedIndex, got.Digest, leader.Name, want.AppliedIndex, want.Digest)
		}
		return nil
	})
}

// TestNodeRecoversFromFullDisk fills the disk of a leader, and later of a follower. The node must
// reject writes with 507, the others must continue, and the node must recover by itself when there
// is space again.
func TestNodeRecoversFromFullDisk(t *testing.T) {
	t.Parallel()
	ctx := within(t, time.Minute)
	c, victim, disk := clusterOnDisk(ctx, t)
	w := startWriters(ctx, t, 4, c.Endpoints())
	check(t, w.waitAcked(ctx, 200))

	check(t, disk.Fill())
	start := time.Now()
	check(t, otherLeads(ctx, c, victim))
	t.Logf("the leader's disk is full: another leads after %s", time.Since(start).Round(time.Millisecond))
	check(t, w.waitAcked(ctx, 300))
	check(t, waitDiskState(ctx, c, victim, "full"))
	check(t, disk.Free())
	start = time.Now()
	check(t, caughtUp(ctx, c, victim))
	t.Logf("space is free again: recovered after %s", time.Since(start).Round(time.Millisecond))

	check(t, disk.Fill())
	check(t, w.waitAcked(ctx, 300)) // a full disk of a follower is not visible to clients
	check(t, waitDiskState(ctx, c, victim, "full"))
	staysFull(ctx, t, c, victim)
	check(t, w.waitAcked(ctx, 300))
	check(t, disk.Free())
	check(t, caughtUp(ctx, c, victim))
	check(t, makeLeader(ctx, c, victim)) // it must be able to lead again
	check(t, w.waitAcked(ctx, 200))
	w.stop()
	w.verify(ctx, t, c.Endpoints())
}

// TestDiskFullAnswers507 fills the disk of a leader that cannot hand over its leadership. It must
// reject writes with 507 and outcome not-applied, and accept them again when there is space.
func TestDiskFullAnswers507(t *testing.T) {
	t.Parallel()
	ctx := within(t, 2*time.Minute)
	c := newCluster(t, 1, 1)
	disk := newDisk(t, c, 2*diskBytes) // the journal has its default size
	n := c.Nodes[0]
	n.SetFlags("--data=" + filepath.Join(disk.Mount, "data"))
	check(t, c.Start(ctx))
	check(t, putUntilAcked(ctx, n, "k", "before"))
	check(t, disk.Fill())
	refused := ""
	check(t, cluster.WaitFor(ctx, "a 507", func(ctx context.Context) error {
		// large values fill the journal soon
		reply, err := n.Put(ctx, "k", strings.Repeat("while full ", 90_000))
		if err != nil {
			return err
		}
		refused = reply.String()
		if reply.Status != http.StatusInsufficientStorage {
			return errors.New(refused)
		}
		if reply.Outcome() != wire.NotApplied {
			t.Errorf("507 with outcome %q", reply.Outcome())
		}
		return nil
	}))
	t.Log(refused)
	check(t, disk.Free())
	check(t, putUntilAcked(ctx, n, "k", "after"))
	reply, err := n.Get(ctx, "k")
	check(t, err)
	if string(reply.Body) != "after" {
		t.Errorf("read %s", reply)
	}
}

// otherLeads waits until another node than victim leads each shard. It does not ask the victim,
// which may not answer.
func otherLeads(ctx context.Context, c *cluster.Cluster, victim *cluster.Node) error {
	for shard := range c.Shards() {
		if _, err := c.LeaderAmong(ctx, shard, c.Others(victim)); err != nil {
			return err
		}
	}
	return nil
}

// waitDiskState waits until all replicas of the node report this state of the disk.
func waitDiskState(ctx context.Context, c *cluster.Cluster, n *cluster.Node, state string) error {
	return ofEveryShard(ctx, c, n.Name+" to say disk "+state, func(ctx context.Context, shard wire.Shard) error {
		status, err := n.Status(ctx, shard)
		if err == nil && status.Disk != state {
			err = fmt.Errorf("it says disk %q", status.Disk)
		}
		return err
	})
}

// staysFull checks that all replicas stay in the state "full" during several of their own checks
// (every 500 ms). They must not mistake the space that they freed themselves for the end of the
// problem.
func staysFull(ctx context.Context, t *testing.T, c *cluster.Cluster, n *cluster.Node) {
	t.Helper()
	start := time.Now()
	check(t, cluster.WaitFor(ctx, "two seconds to pass", func(ctx context.Context) error {
		for shard := range c.Shards() {
			status, err := n.Status(ctx, shard)
			if err != nil || status.Disk != "full" || status.Ready {
				t.Errorf("%s says of shard %d disk %q, ready %v, while its disk is full (%v)",
					n.Name, shard, status.Disk, status.Ready, err)
				return nil
			}
		}
		if left := 2*time.Second - time.Since(start); left > 0 {
			return fmt.Errorf("%s left", left)
		}
		return nil
	}))
}

// TestLeaderWithStalledDiskIsReplaced freezes the leader's disk for some seconds. With the Raft
// library alone, the node would stay leader forever. Another node must take over, reads must never
// be outdated, and the node must recover by itself.
func TestLeaderWithStalledDiskIsReplaced(t *testing.T) {
	t.Parallel()
	ctx := within(t, 3*time.Minute)
	c, victim, disk := clusterOnDisk(ctx, t)
	w := startWriters(ctx, t, 4, c.Endpoints())
	check(t, w.waitAcked(ctx, 200))
	before := w.acked.Load()
	check(t, disk.Freeze(ctx))
	start := time.Now()
	check(t, otherLeads(ctx, c, victim))
	elected := time.Since(start)
	reads := readChecker{t: t, victim: victim, least: 1}
	check(t, putUntilAcked(ctx, c.Others(victim)[0], pausedKey, "1"))
	served := time.Since(start)
	for time.Since(start) < stall {
		reads.judge(victim.Get(ctx, pausedKey))
		reads.least++
		check(t, putUntilAcked(ctx, c.Others(victim)[0], pausedKey, fmt.Sprint(reads.least)))
	}
	acked := w.acked.Load() - before
	check(t, disk.Thaw(ctx))
	thawed := time.Now()
	check(t, caughtUp(ctx, c, victim))
	t.Logf("the leader's disk stood still for %s: another leads after %s, a new write acknowledged after %s; "+
		"during the stall %d writes acknowledged to those who were there before, reads at the stalled node: "+
		"%d new, %d refused; recovered %s after the end",
		thawed.Sub(start).Round(time.Millisecond), elected.Round(time.Millisecond),
		served.Round(time.Millisecond), acked,
		reads.fresh, reads.refused, time.Since(thawed).Round(time.Millisecond))
	if served >= stall {
		t.Errorf("a write was acknowledged only after %s: when the stall was over", served)
	}
	check(t, w.waitAcked(ctx, 100))
	check(t, makeLeader(ctx, c, victim))
	check(t, w.waitAcked(ctx, 100))
	w.stop()
	w.verify(ctx, t, c.Endpoints())
}
