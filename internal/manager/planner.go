package manager

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/placement"
)

// Planner reports where the replicas are, what the balancer is about to change, and which changes
// are blocked.
type Planner struct {
	dir      Directory
	leaders  Leaders
	observer *observer
	splits   *autoSplitter
	node     string
}

// Plan asks the leader of shard 0 for its plan, because only that node tracks the loads and how
// long nodes have been unreachable. If there is no leader or it does not answer, Plan returns a
// plan computed by this node, which nobody carries out.
func (p *Planner) Plan(ctx context.Context) wire.PlacementPlan {
	leader := p.leaders.Find(ctx, 0)
	at, known := p.dir.Member(leader)
	if !known || leader == p.node {
		return p.localPlan(ctx)
	}
	attempt, cancel := context.WithTimeout(ctx, 3*reportTimeout) // the leader may hang
	defer cancel()
	plan, err := p.dir.NodeAt(leader, at.PeerAddress).Plan(attempt)
	if err != nil {
		return p.localPlan(ctx)
	}
	return plan
}

// localPlan is what this node would do as the leader of shard 0.
func (p *Planner) localPlan(ctx context.Context) wire.PlacementPlan {
	o := p.observer.observe(ctx)
	next := placement.Rebalance(o.cluster)
	plan := wire.PlacementPlan{
		Nodes:   []wire.PlacementNode{},
		Shards:  []wire.PlacementShard{},
		Steps:   stepsOf(next),
		Blocked: next.Blocked,
		Bytes:   next.Bytes(),
		Copies:  o.copies(),
	}
	plan.AutomaticSplits = p.splits.describe(time.Now())
	for _, s := range o.cluster.Shards {
		plan.Shards = append(plan.Shards, wire.PlacementShard{
			Shard:               s.Number,
			Bytes:               s.Bytes,
			OperationsPerSecond: p.observer.loads.of(s.Number),
		})
	}
	for _, shard := range p.dir.Routing().Shards() {
		if _, led := o.leaders[shard]; !led {
			plan.Shards = append(plan.Shards, wire.PlacementShard{Shard: shard})
			plan.Blocked = append(plan.Blocked,
				fmt.Sprintf("no replica is moved in shard %d until it has a leader", shard))
		}
	}
	for _, n := range o.cluster.Nodes {
		plan.Nodes = append(plan.Nodes, o.describeNode(n, p.dir.Routing()))
	}
	return plan
}

func (o *observation) describeNode(n placement.Node, routing *kv.Routing) wire.PlacementNode {
	node := wire.PlacementNode{
		Name:               n.Name,
		Zone:               n.Zone,
		Draining:           n.Draining,
		UnreachableSeconds: n.UnreachableFor.Seconds(),
	}
	if report := o.reports[n.Name]; report != nil {
		node.Version, node.Started, node.StaleJoin = report.Version, &report.Started, report.StaleJoin
		node.LacksJoin, node.CapacityBytes = report.LacksJoin, n.Capacity
	}
	for _, shard := range routing.Shards() {
		leader, led := o.leaders[shard]
		// also count members in the slot table, which lags a little behind the shard
		members := routing.Table.Shards[shard]
		if !led {
			members = routing.Members[shard]
		}
		if memberOn(leader, n.Name) != "" ||
			slices.ContainsFunc(members, func(m wire.Member) bool { return m.ID == n.Name }) {
			node.Replicas++
		}
		if leader.Node == n.Name {
			node.Leads++
		}
	}
	if err := o.mayStop(n.Name, routing.Shards()); err != nil {
		node.MayNotStop = err.Error()
	}
	return node
}

func stepsOf(plan placement.Plan) []wire.PlacementStep {
	steps := []wire.PlacementStep{}
	for _, s := range plan.Steps {
		steps = append(steps, wire.PlacementStep{
			Step:   strings.TrimSpace(s.String()),
			Shard:  s.Shard,
			Node:   s.Node,
			Bytes:  s.Bytes,
			Reason: s.Reason,
		})
	}
	return steps
}
