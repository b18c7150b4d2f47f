package trial

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

// grower is the part of nemesis.Grower that needs only the HTTP API. So it is the same for
// processes and containers.
type grower struct {
	// reachable returns the nodes to which requests can currently be sent.
	reachable func() []*cluster.Node
}

// replicasOfShard is how many replicas each shard should have.
const replicasOfShard = 3

// Split splits a shard. For two thirds of the shards, the first attempt splits by size or by load,
// which may divide a slot. The cluster can refuse such a split as useless, so later attempts use
// the default split.
func (g grower) Split(ctx context.Context, shard int) (proof string, err error) {
	by := []wire.SplitBy{wire.BySize, wire.ByLoad, ""}[shard%3]
	return proof, g.atAny(ctx, fmt.Sprintf("shard %d to be split", shard),
		func(ctx context.Context, n *cluster.Node) error {
			split, err := n.Split(ctx, wire.Shard(shard), by)
			by = ""
			proof = fmt.Sprintf("shard %d hands %v to the new shard %d", shard, split.Slots, split.NewShard)
			return err
		})
}

// atAny repeats a request to the nodes that run until one of them carries it out.
func (g grower) atAny(ctx context.Context, what string, ask func(context.Context, *cluster.Node) error) error {
	return cluster.WaitFor(ctx, what, func(ctx context.Context) error {
		errs := []error{errors.New("no node does it")}
		for _, n := range g.reachable() {
			err := ask(ctx, n)
			if err == nil {
				return nil
			}
			errs = append(errs, err)
		}
		return errors.Join(errs...)
	})
}

// waitStatus waits until the status of the cluster at some node is as wanted.
func (g grower) waitStatus(ctx context.Context, what string, check func(wire.ClusterStatus) error) error {
	return g.atAny(ctx, what, func(ctx context.Context, n *cluster.Node) error {
		status, err := n.ClusterStatus(ctx)
		if err != nil {
			return err
		}
		return check(status)
	})
}

func (g grower) Whole(ctx context.Context) error {
	return g.waitStatus(ctx, "three replicas of each shard", func(status wire.ClusterStatus) error {
		return cluster.Whole(status, len(status.Shards), replicasOfShard)
	})
}

func (g grower) Drain(ctx context.Context, node string) error {
	return g.atAny(ctx, node+" to be drained", func(ctx context.Context, n *cluster.Node) error {
		return n.Drain(ctx, node)
	})
}

func (g grower) Remove(ctx context.Context, node string) error {
	return g.atAny(ctx, node+" to be removed", func(ctx context.Context, n *cluster.Node) error {
		refusal := n.Remove(ctx, node)
		if refusal == nil {
			return nil
		}
		plan, err := n.Plan(ctx) // an earlier request of unknown outcome may have removed it
		if err == nil && len(plan.Nodes) > 0 &&
			!slices.ContainsFunc(plan.Nodes, func(p wire.PlacementNode) bool { return p.Name == node }) {
			return nil
		}
		return refusal
	})
}

func (g grower) Moving(ctx context.Context) (proof string, err error) {
	err = g.waitStatus(ctx, "a replica to move", func(status wire.ClusterStatus) error {
		for _, shard := range status.Shards {
			for _, r := range shard.Replicas {
				if r.Status != nil && len(r.Status.Configuration.Learners) > 0 {
					proof = fmt.Sprintf("while shard %d had the learner %s",
						shard.Shard, r.Status.Configuration.Learners[0])
					return nil
				}
			}
		}
		return errors.New("no shard has a learner")
	})
	return proof, err
}

func (g grower) HasReplicas(ctx context.Context, node string) error {
	return g.waitStatus(ctx, node+" to get a replica", func(status wire.ClusterStatus) error {
		for _, shard := range status.Shards {
			if slices.ContainsFunc(shard.Replicas, func(r wire.ReplicaStatus) bool {
				return r.ID == node && ready(r) == nil
			}) {
				return nil
			}
		}
		return errors.New("it has none that is ready")
	})
}

// processGrower implements nemesis.Grower for processes.
type processGrower struct {
	grower
	of *cluster.Cluster
}

func newProcessGrower(c *cluster.Cluster) processGrower {
	answering := func() []*cluster.Node {
		return slices.DeleteFunc(slices.Clone(c.Nodes), func(n *cluster.Node) bool { return !n.Answers() })
	}
	return processGrower{grower{answering}, c}
}

// Routed checks nothing: processes may run without HAProxy.
func (g processGrower) Routed(context.Context) (string, error) { return "", nil }

func (g processGrower) Wipe(_ context.Context, node string) error {
	if n := g.of.Node(node); n != nil {
		return wipe(n.Data)
	}
	return fmt.Errorf("there is no node %s", node)
}

// wipe deletes what is in a data directory. The directory itself may be a mounted disk.
func wipe(directory string) error {
	files, err := os.ReadDir(directory)
	for _, f := range files {
		err = errors.Join(err, os.RemoveAll(filepath.Join(directory, f.Name())))
	}
	return err
}

// containerGrower implements nemesis.Grower for containers. Its requests go through HAProxy,
// because the ports of the nodes are not published.
type containerGrower struct {
	grower
	of *containers
}

func newContainerGrower(s *containers) containerGrower {
	return containerGrower{grower{func() []*cluster.Node { return []*cluster.Node{s.front} }}, s}
}

// emptyData is a script that fails unless the data directory had files and has none afterwards.
const emptyData = `cd /data; test -n "$(ls -A)"; rm -rf ./* ./.[!.]*; left=$(ls -A); test -z "$left"`

// Wipe empties the volume of the node. The image of the nodes has no shell, so it uses HAProxy's.
func (g containerGrower) Wipe(ctx context.Context, node string) error {
	id, err := g.of.Container(ctx, node)
	if err != nil {
		return err
	}
	haproxy, err := g.of.Container(ctx, "haproxy")
	if err != nil {
		return err
	}
	image, err := g.of.Docker(ctx, "inspect", "-f", "{{.Image}}", haproxy)
	if err != nil {
		return err
	}
	_, err = g.of.Docker(ctx, "run", "--rm", "--network", "none", "--user", "0", "--volumes-from", id,
		"--entrypoint", "sh", strings.TrimSpace(image), "-euc", emptyData)
	return err
}

// Routed reads the routes from HAProxy's log. The replies to clients do not show a wrong route,
// because every node forwards requests.
func (g containerGrower) Routed(ctx context.Context) (proof string, err error) {
	err = cluster.WaitFor(ctx, "HAProxy to follow the cluster", func(ctx context.Context) error {
		status, err := g.of.kv.ClusterStatus(ctx)
		if err != nil {
			return err
		}
		requests, err := g.probeShards(ctx, status)
		if err != nil {
			return err
		}
		writes, err := g.of.Writes(ctx, requests...)
		if err != nil {
			return err
		}
		proof, err = checkRoutes(status.Shards, writes)
		return err
	})
	return proof, err
}

// probeShards sends a PATCH for a key of each shard, and returns the ids of the requests. HAProxy
// routes them like writes. Nodes refuse them, so the history needs no record of them.
func (g containerGrower) probeShards(ctx context.Context, status wire.ClusterStatus) (requests []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	for _, shard := range status.Shards {
		key, found := keyOfShard(&status.Table, shard.Shard)
		if !found {
			return nil, fmt.Errorf("shard %d has no slot", shard.Shard)
		}
		id, path := "route-"+rand.Text(), cluster.KeyPath(key)
		if _, err := g.of.front.Do(ctx, http.MethodPatch, path, nil, wire.HeaderRequestID, id); err != nil {
			return nil, err
		}
		requests = append(requests, id)
	}
	return requests, nil
}

// keyOfShard returns a key that belongs to the shard. It tries one key after another, because the
// shard may own only a few buckets of a single slot.
func keyOfShard(table *wire.Table, shard wire.Shard) (key string, found bool) {
	for n := 0; table.HasKeys(shard); n++ {
		key = fmt.Sprint("route", n/256) + string([]byte{byte(n)})
		if owner, _ := wire.ShardOf(table, key); owner == shard {
			return key, true
		}
	}
	return "", false
}

// checkRoutes checks that HAProxy assigned writes[i] to shards[i] and sent it to that shard's
// leader. Checking only the node would not show that HAProxy knows of a split, because a new shard
// often has the same leader as its parent.
func checkRoutes(shards []wire.ShardStatus, writes []cluster.Access) (proof string, err error) {
	var leaders []string
	for i, shard := range shards {
		if w := writes[i]; w.Shard != fmt.Sprintf("s%d", shard.Shard) || w.Asked != shard.Leader {
			return "", fmt.Errorf("slot %s is in shard %d, which %q leads, and HAProxy sends it to %s as part of %q",
				w.Slot, shard.Shard, shard.Leader, w.Asked, w.Shard)
		}
		leaders = append(leaders, shard.Leader)
	}
	return fmt.Sprintf("HAProxy sends the writes of %d shards to their leaders %s",
		len(shards), strings.Join(leaders, ", ")), nil
}
