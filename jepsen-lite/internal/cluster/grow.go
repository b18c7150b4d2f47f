package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
)

// Add starts one more node. The node joins the cluster automatically; Add does not wait for that.
func (c *Cluster) Add() (*Node, error) {
	if err := c.addNode(); err != nil {
		return nil, err
	}
	n := c.Nodes[len(c.Nodes)-1]
	n.flags = c.flags(n)
	return n, n.Start()
}

// Split starts the split of a shard. by may be "".
func (n *Node) Split(ctx context.Context, shard wire.Shard, by wire.SplitBy) (split wire.SplitReply, err error) {
	path := fmt.Sprintf("/v1/cluster/shards/%d/split", shard)
	if by != "" {
		path += "?by=" + string(by)
	}
	reply, err := n.change(ctx, http.MethodPost, path)
	if err != nil {
		return split, err
	}
	return split, json.Unmarshal(reply.Body, &split)
}

// Drain asks the cluster to move all replicas away from another node.
func (n *Node) Drain(ctx context.Context, other string) error {
	_, err := n.change(ctx, http.MethodPost, "/v1/cluster/nodes/"+other+"/drain")
	return err
}

// Remove asks the cluster to forget another node, which has no replicas.
func (n *Node) Remove(ctx context.Context, other string) error {
	_, err := n.change(ctx, http.MethodDelete, "/v1/cluster/nodes/"+other)
	return err
}

// TransferLeader asks the cluster to make this node the leader of a shard.
func (n *Node) TransferLeader(ctx context.Context, shard wire.Shard) error {
	body, err := json.Marshal(wire.TransferRequest{To: n.Name})
	if err != nil {
		return err
	}
	reply, err := n.Do(ctx, http.MethodPost, fmt.Sprintf("/v1/cluster/shards/%d/transfer-leader", shard), body)
	if err == nil && reply.Status != http.StatusOK {
		err = fmt.Errorf("%s does not get to lead shard %d: %s", n.Name, shard, reply)
	}
	return err
}

func (n *Node) change(ctx context.Context, method, path string) (*Reply, error) {
	reply, err := n.Do(ctx, method, path, nil)
	if err == nil && reply.Status/100 != 2 {
		err = fmt.Errorf("%s %s: %s", method, path, reply)
	}
	return reply, err
}

// Plan returns how replicas and leaders will move.
func (n *Node) Plan(ctx context.Context) (plan wire.PlacementPlan, err error) {
	err = n.getJSON(ctx, "/v1/cluster/plan", &plan)
	return plan, err
}

// Whole returns nil if the cluster is healthy: it has the given number of shards, no split is in
// progress, and each shard has a leader, no learners, and exactly the given number of voters, all
// of them ready. Otherwise the error says what is missing.
func Whole(status wire.ClusterStatus, shards, replicas int) error {
	var missing []error
	if len(status.Shards) != shards || len(status.Table.Splits) > 0 {
		missing = append(missing,
			fmt.Errorf("%d of %d shards, %d splits under way", len(status.Shards), shards, len(status.Table.Splits)))
	}
	for _, s := range status.Shards {
		missing = append(missing, wholeShard(s, replicas))
	}
	return errors.Join(missing...)
}

func wholeShard(s wire.ShardStatus, replicas int) error {
	var leader *wire.NodeStatus
	ready := map[string]bool{}
	for _, r := range s.Replicas {
		if r.Status == nil {
			continue
		}
		ready[r.Status.ReplicaID] = r.Status.Ready
		if r.Status.Role == "leader" {
			leader = r.Status
		}
	}
	if leader == nil {
		return fmt.Errorf("shard %d has no leader", s.Shard)
	}
	members := leader.Configuration
	voting := slices.DeleteFunc(slices.Clone(members.Voters), func(id string) bool { return !ready[id] })
	if len(voting) != replicas || len(members.Voters) != replicas || len(members.Learners) > 0 {
		return fmt.Errorf("shard %d has voters %v, of which %v are ready, and learners %v",
			s.Shard, members.Voters, voting, members.Learners)
	}
	return nil
}

// SnapshotsRestored returns how many snapshots the node's replica of a shard has loaded since it
// was opened.
func (n *Node) SnapshotsRestored(ctx context.Context, shard wire.Shard) (int, error) {
	reply, err := n.Do(ctx, http.MethodGet, "/metrics", nil)
	if err != nil {
		return 0, err
	}
	count, err := metricIn(string(reply.Body),
		fmt.Sprintf(`kvorum_snapshot_restores_total{node=%q,shard="%d"}`, n.Name, shard))
	return int(count), err
}
