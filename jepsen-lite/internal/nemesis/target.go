package nemesis

import (
	"context"
	"fmt"
	"slices"
)

// Target is the cluster in the form that nemeses use. Fields are nil if the cluster does not have
// the part.
type Target struct {
	Nodes []Node
	// Zones has the zone of each node by its id.
	Zones map[string]string
	// Replicas returns the nodes that have a replica of the shard.
	Replicas func(ctx context.Context, shard int) ([]Node, error)
	// Leader waits until a shard has exactly one leader among the running nodes.
	Leader func(ctx context.Context, shard int) (Node, error)
	// TransferLeader asks the leader of a shard to hand over to another replica.
	TransferLeader func(ctx context.Context, shard int) error
	Proxy          Proxy // HAProxy, if the clients go through it
	Router         Part  // the standalone router that keeps HAProxy's routing up to date
	// Network is the network between the nodes, if it supports faults.
	Network Network
	// Unplugger disconnects nodes from the network.
	Unplugger Unplugger
	// Throttle takes most of its CPU time from a node. If it is nil, slow uses Pause and Resume.
	Throttle func(ctx context.Context, member string) (NetworkFault, error)
	// Disks are the disks of the nodes' data by node id, if they support faults.
	Disks map[string]Disk
	// Leases is set if nodes can be started with other flags.
	Leases Leases
	// Grower adds shards and nodes, and replaces disks.
	Grower Grower
}

// Part is a process or container that can be killed and started again.
type Part interface {
	ID() string
	// Kill sends SIGKILL. It returns when the part has ended, with a proof of that.
	Kill(ctx context.Context) (proof string, err error)
	// Start starts the part. Ready waits until it serves.
	Start(ctx context.Context) error
	Ready(ctx context.Context) error
}

// Node is a node of the cluster, with replicas of several shards.
type Node interface {
	Part
	// Pause stops the node. It returns when all of its threads have stopped, with a proof of that.
	Pause(ctx context.Context) (proof string, err error)
	// Paused returns nil if the node is completely paused, else the reason.
	Paused() error
	// Resume ends Pause.
	Resume(ctx context.Context) error
	// Terminate asks the node to end in an orderly way and waits for that.
	Terminate(ctx context.Context) (proof string, err error)
	// EndedByReadError reports whether the node has ended because it could not read its log. If
	// so, it can be started again.
	EndedByReadError() (ended bool, err error)
}

// Proxy is HAProxy.
type Proxy interface {
	Part
	// Reload starts a new worker, as after a change of the configuration, and returns when the new
	// worker serves requests.
	Reload(ctx context.Context) (proof string, err error)
}

// Unplugger disconnects nodes completely from their network.
type Unplugger interface {
	Unplug(ctx context.Context, member string) (NetworkFault, error)
}

// ids returns the ids of the nodes.
func ids(nodes []Node) []string {
	names := make([]string, 0, len(nodes))
	for _, n := range nodes {
		names = append(names, n.ID())
	}
	return names
}

// replicas returns the nodes with a replica of the fault's shard, in random order.
func (t *Target) replicas(ctx context.Context, b Injection) ([]Node, error) {
	nodes, err := t.Replicas(ctx, b.Shard)
	if err != nil {
		return nil, err
	}
	nodes = slices.Clone(nodes)
	b.Draw.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	return nodes, nil
}

// others returns the nodes with a replica of the fault's shard except n, in random order.
func (t *Target) others(ctx context.Context, b Injection, n Node) ([]Node, error) {
	nodes, err := t.replicas(ctx, b)
	return slices.DeleteFunc(nodes, func(o Node) bool { return o.ID() == n.ID() }), err
}

// leaderAndOthers returns the leader of the fault's shard, and the nodes with its other replicas.
func (t *Target) leaderAndOthers(ctx context.Context, b Injection) (Node, []Node, error) {
	leader, err := t.Leader(ctx, b.Shard)
	if err != nil {
		return nil, nil, err
	}
	others, err := t.others(ctx, b, leader)
	return leader, others, err
}

// one returns a random node with a replica of the fault's shard.
func (t *Target) one(ctx context.Context, b Injection) (Node, error) {
	nodes, err := t.replicas(ctx, b)
	if err != nil {
		return nil, err
	}
	return nodes[0], nil
}

// victimOfRole returns the leader of the fault's shard or a random follower.
func (t *Target) victimOfRole(ctx context.Context, b Injection) (Node, error) {
	leader, others, err := t.leaderAndOthers(ctx, b)
	if err != nil || b.Aim == Leader {
		return leader, err
	}
	return others[0], nil
}

// waitReady waits until all nodes are ready.
func waitReady(ctx context.Context, nodes []Node) error {
	for _, n := range nodes {
		if err := n.Ready(ctx); err != nil {
			return fmt.Errorf("after it was healed: %w", err)
		}
	}
	return nil
}
