package trial

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
	"github.com/kvorum/kvorum/wire"
)

// containerGrower implements nemesis.Grower for containers. Its requests go through HAProxy,
// because the ports of the nodes are not published.
type containerGrower struct {
	grower
	of *containers
}

func newContainerGrower(s *containers) containerGrower {
	return containerGrower{grower{func() []*cluster.Node { return []*cluster.Node{s.front} }}, s}
}

// emptyData is a script that fails unless the data folder had files and has none afterwards.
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
		slot := slices.Index(status.Table.Slots, shard.Shard)
		if slot < 0 {
			return nil, fmt.Errorf("shard %d has no slot", shard.Shard)
		}
		id, path := "route-"+rand.Text(), fmt.Sprintf("%s%%%02X", cluster.KeyPath("route"), slot)
		if _, err := g.of.front.Do(ctx, http.MethodPatch, path, nil, wire.HeaderRequestID, id); err != nil {
			return nil, err
		}
		requests = append(requests, id)
	}
	return requests, nil
}

// checkRoutes compares each shard with the write for it. A new shard often has the leader of the
// shard that it came from, so the right node alone would not show that HAProxy knows of a split.
func checkRoutes(shards []wire.ShardStatus, writes []cluster.Access) (proof string, err error) {
	var leaders []string
	for i, shard := range shards {
		if w := writes[i]; w.Shard != fmt.Sprintf("s%d", shard.Shard) || w.Asked != shard.Leader {
			return "", fmt.Errorf("slot %s is in shard %d, which %q leads, and HAProxy sends it to %s as part of %q", w.Slot, shard.Shard, shard.Leader, w.Asked, w.Shard)
		}
		leaders = append(leaders, shard.Leader)
	}
	return fmt.Sprintf("HAProxy sends the writes of %d shards to their leaders %s", len(shards), strings.Join(leaders, ", ")), nil
}
