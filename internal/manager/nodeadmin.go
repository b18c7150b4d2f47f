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
	host       Host // nil in a standalone router
	observer   *observer
	timeout    time.Duration
	leaderWait time.Duration
}

// InitCluster creates the cluster unless it already exists. A standalone router cannot create a
// cluster.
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
	return wire.Node{}, wire.Errorf(wire.CodeNotFound, "there is no node %s: the nodes are %s",
		kv.Quote(name), strings.Join(names, ", "))
}

// SetDraining starts or cancels the drain of a node, which moves its replicas and leaders to other
// nodes. It returns the updated node. It fails with CodeConflict if the replicas have nowhere to
// go.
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

// Remove permanently removes a node from the cluster. It fails with CodeConflict if the node has
// not been drained or still has replicas.
func (a *NodeAdmin) Remove(ctx context.Context, node wire.Node) error {
	node.Draining = true
	isListed := func(t *kv.Routing) bool { return slices.Contains(t.Table.Nodes, node) }
	// The drain may have been accepted through another node a moment ago, so wait briefly for it to
	// appear in the local slot table.
	briefly, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	a.dir.Await(briefly, isListed)
	if err := a.letLeave(ctx, store.CommandRemoveNode, node); err != nil {
		return err
	}
	a.dir.Await(ctx, func(t *kv.Routing) bool { return !isListed(t) })
	return nil
}

// mayRemove returns an error if the node still has a replica, or if it is not marked as draining.
// Without that mark, the balancer could give the node a voter before the removal is committed.
func (o *observation) mayRemove(node wire.Node) error {
	for _, shard := range slices.Sorted(maps.Keys(o.leaders)) {
		if memberOn(o.leaders[shard], node.Name) != "" {
			return wire.Errorf(wire.CodeConflict,
				"node %s has a replica of shard %d: drain the node first, and wait until its replicas are elsewhere",
				node.Name, shard)
		}
	}
	if !slices.ContainsFunc(o.table.Nodes, func(n wire.Node) bool {
		return n.Name == node.Name && n.Disk == node.Disk && n.Draining
	}) {
		return wire.Errorf(wire.CodeConflict, "node %s may get replicas at any time: drain the node first", node.Name)
	}
	return nil
}

// newNodeTime is how long a node that has just been started may take to register.
const newNodeTime = 5 * time.Second

// letLeave drains or removes a node, depending on kind, unless its replicas would have nowhere to
// go. The command lists the nodes that the plan relies on, and shard 0 refuses it if one of them
// has started to leave in the meantime. letLeave retries a refusal for up to newNodeTime, because
// an operator who replaces a node has often only just started the new node.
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

// changeNode sends a change of a node's entry in the slot table to the leader of shard 0.
func (a *NodeAdmin) changeNode(ctx context.Context, change kv.NodeChange) error {
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	return a.shards.Write(ctx, 0, func(ctx context.Context, to kv.Target) error {
		return to.Admin.ChangeNode(ctx, change)
	})
}

// PlanDrain returns the steps that would move the replicas off a node, and the names of the nodes
// that would remain. If the replicas cannot move, the error says why.
func (a *NodeAdmin) PlanDrain(
	ctx context.Context, node string,
) (steps []wire.PlacementStep, staying []string, err error) {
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

// observeAllShards observes the cluster, and returns an error unless every shard has a reachable
// leader. It waits a while for elections to finish, because leaders change often during a drain.
func (a *NodeAdmin) observeAllShards(ctx context.Context, node string) (observation, error) {
	for end := time.Now().Add(a.leaderWait / 2); ; await.Sleep(ctx, movingInterval) {
		o := a.observer.observe(ctx)
		if !slices.ContainsFunc(a.dir.Routing().Shards(), func(shard wire.Shard) bool {
			return o.leaders[shard].Node == ""
		}) {
			return o, nil
		}
		if ctx.Err() != nil || time.Now().After(end) {
			return o, wire.Errorf(wire.CodeNotReady, "not every shard has a leader at the moment, so it is not known "+
				"whether a shard needs node %s: try again", node)
		}
	}
}
