package manager

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/placement"
	"github.com/kvorum/kvorum/store"
)

// NodeAdmin carries out an administrator's commands that change the set of nodes.
type NodeAdmin struct {
	dir        Directory
	shards     Shards
	host       Host // nil: a standalone router
	observer   *observer
	timeout    time.Duration
	leaderWait time.Duration
}

// InitCluster creates the cluster unless there is one. A standalone router cannot create one.
func (a *NodeAdmin) InitCluster(ctx context.Context) (wire.InitReply, error) {
	if a.host != nil {
		return a.host.Init(ctx)
	}
	table := a.dir.Routing().Table
	if table.Version == 0 {
		return wire.InitReply{}, wire.Errorf(wire.CodeNotReady, "a router cannot create a cluster: send this to a node")
	}
	return wire.InitReply{Cluster: table.Cluster, ID: table.ID}, nil
}

// Find returns the node with a name, or CodeNotFound.
func (a *NodeAdmin) Find(name string) (wire.Node, error) {
	routing := a.dir.Routing()
	if n, known := routing.Node(name); known {
		return n, nil
	}
	var names []string
	for _, n := range routing.Table.Nodes {
		names = append(names, n.Name)
	}
	return wire.Node{}, wire.Errorf(wire.CodeNotFound, "there is no node %s: the nodes are %s", kv.Quote(name), strings.Join(names, ", "))
}

// SetDraining starts or cancels the move of a node's replicas and leaders to others, and returns
// the changed node. It fails with CodeConflict if they have nowhere to go.
func (a *NodeAdmin) SetDraining(ctx context.Context, node wire.Node, draining bool) (_ wire.Node, err error) {
	if node.Draining = draining; node.Draining {
		err = a.letLeave(ctx, store.CommandDrainNode, node)
	} else {
		err = kv.FinalError(a.changeNode(ctx, kv.NodeChange{Kind: store.CommandCancelDrain, Node: store.Node(node)}))
	}
	if err != nil {
		return node, err
	}
	a.dir.Await(ctx, func(t *kv.Routing) bool { return slices.Contains(t.Table.Nodes, node) })
	return node, nil
}

// Remove removes a node from the cluster for good. It fails with CodeConflict if the node is not
// drained, or has replicas.
func (a *NodeAdmin) Remove(ctx context.Context, node wire.Node) error {
	node.Draining = true
	isListed := func(t *kv.Routing) bool { return slices.Contains(t.Table.Nodes, node) }
	// Another node may have accepted the drain a moment ago.
	briefly, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	a.dir.Await(briefly, isListed)
	if err := a.letLeave(ctx, store.CommandRemoveNode, node); err != nil {
		return err
	}
	a.dir.Await(ctx, func(t *kv.Routing) bool { return !isListed(t) })
	return nil
}

// mayRemove returns an error if a node has a replica, or if the balancer could give it a voter
// before its removal is committed.
func (o *observation) mayRemove(node wire.Node) error {
	for _, shard := range slices.Sorted(maps.Keys(o.leaders)) {
		if memberOn(o.leaders[shard], node.Name) != "" {
			return wire.Errorf(wire.CodeConflict, "node %s has a replica of shard %d: drain the node first, and wait until its replicas are elsewhere", node.Name, shard)
		}
	}
	if !slices.ContainsFunc(o.table.Nodes, func(n wire.Node) bool { return n.Name == node.Name && n.Disk == node.Disk && n.Draining }) {
		return wire.Errorf(wire.CodeConflict, "node %s may get replicas at any time: drain the node first", node.Name)
	}
	return nil
}

// newNodeTime is how long a node that has just been started may take to register.
const newNodeTime = 5 * time.Second

// letLeave drains or removes a node, unless replicas would have nowhere to go. Shard 0 refuses if a
// node that the plan counts on has begun to leave since. It tries for a moment: a person who
// replaces a node has often just started the new one.
func (a *NodeAdmin) letLeave(ctx context.Context, kind store.CommandKind, node wire.Node) error {
	for end := time.Now().Add(newNodeTime); ; await.Sleep(ctx, registerInterval) {
		o, err := a.observeAllShards(ctx, node.Name)
		if err == nil && kind == store.CommandRemoveNode {
			if refusal := o.mayRemove(node); refusal != nil {
				return refusal
			}
		}
		var staying []string
		if err == nil {
			_, staying, err = o.planDrain(node.Name)
		}
		if err == nil {
			err = kv.FinalError(a.changeNode(ctx, kv.NodeChange{Kind: kind, Node: store.Node(node), Staying: staying}))
		}
		if err == nil || wire.AsError(err).Outcome() != wire.NotApplied || ctx.Err() != nil || time.Now().After(end) {
			return err
		}
	}
}

// changeNode has shard 0 carry out a command for a node.
func (a *NodeAdmin) changeNode(ctx context.Context, change kv.NodeChange) error {
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	return a.shards.Write(ctx, 0, func(ctx context.Context, to kv.Target) error { return to.Admin.ChangeNode(ctx, change) })
}

// PlanDrain returns how the replicas of a node would move and which nodes stay, or why they cannot.
func (a *NodeAdmin) PlanDrain(ctx context.Context, node string) (steps []wire.PlacementStep, staying []string, err error) {
	o, err := a.observeAllShards(ctx, node)
	if err != nil {
		return nil, nil, err
	}
	return o.planDrain(node)
}

func (o *observation) planDrain(node string) (steps []wire.PlacementStep, staying []string, err error) {
	plan, err := placement.Drain(o.cluster, node)
	if err != nil {
		return nil, nil, wire.Errorf(wire.CodeConflict, "%v", err)
	}
	for _, n := range o.table.Nodes {
		if n.Name != node && !n.Draining {
			staying = append(staying, n.Name)
		}
	}
	return stepsOf(plan), staying, nil
}

// observeAllShards is observe, with an error unless every shard has a leader that answers. It waits
// for an election, as leaders change often while a node is drained.
func (a *NodeAdmin) observeAllShards(ctx context.Context, node string) (observation, error) {
	for end := time.Now().Add(a.leaderWait / 2); ; await.Sleep(ctx, movingInterval) {
		o := a.observer.observe(ctx)
		if !slices.ContainsFunc(a.dir.Routing().Shards(), func(shard wire.Shard) bool { return o.leaders[shard].Node == "" }) {
			return o, nil
		}
		if ctx.Err() != nil || time.Now().After(end) {
			return o, wire.Errorf(wire.CodeNotReady, "not every shard has a leader at the moment, so nobody knows whether one needs node %s: try again", node)
		}
	}
}
