package shardrouter

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/placement"
	"github.com/kvorum/kvorum/wire"
)

// pathPeerPlan is where a node says on its peer port what it would do as the leader of shard 0.
const pathPeerPlan = "/v1/node/plan"

// servePlan says where replicas are, what the cluster is about to change, and what it cannot.
func (r *Router) servePlan(w http.ResponseWriter, req *http.Request) error {
	if _, err := httpio.ParseQuery(req.URL.RawQuery, "the plan"); err != nil {
		return err
	}
	return httpio.WriteJSON(w, r.planOfCluster(req.Context()))
}

// planOfCluster asks the leader of shard 0 for its plan: it knows for how long nodes are silent,
// and the loads. Without a leader nothing is carried out, and this node makes a plan of its own.
func (r *Router) planOfCluster(ctx context.Context) wire.PlacementPlan {
	leader := r.findLeader(ctx, 0, nil).node
	at, known := r.Node(leader)
	if !known || leader == r.cfg.Self.Node {
		return r.plan(ctx)
	}
	var plan wire.PlacementPlan
	to := target{node: leader, address: at.PeerAddress, isNode: true}
	asking, cancel := context.WithTimeout(ctx, 3*reportTimeout) // the leader may hang
	defer cancel()
	if err := r.ask(asking, to, http.MethodGet, pathPeerPlan, nil, &plan); err != nil {
		return r.plan(ctx)
	}
	return plan
}

// plan is what this node would do as the leader of shard 0.
func (r *Router) plan(ctx context.Context) wire.PlacementPlan {
	o := r.observe(ctx)
	next := placement.Rebalance(o.cluster)
	plan := wire.PlacementPlan{Nodes: []wire.PlacementNode{}, Shards: []wire.PlacementShard{}, Steps: stepsOf(next), Blocked: next.Blocked, Bytes: next.Bytes(), Copies: o.copies()}
	for _, s := range o.cluster.Shards {
		plan.Shards = append(plan.Shards, wire.PlacementShard{Shard: uint32(s.Number), Bytes: s.Bytes, OperationsPerSecond: r.loads.of(uint32(s.Number))})
	}
	for _, shard := range r.routing().shards() {
		if _, led := o.leaders[shard]; !led {
			plan.Shards = append(plan.Shards, wire.PlacementShard{Shard: shard})
			plan.Blocked = append(plan.Blocked, fmt.Sprintf("no replica is moved in shard %d until it has a leader", shard))
		}
	}
	for _, n := range o.cluster.Nodes {
		node := wire.PlacementNode{Name: n.Name, Zone: n.Zone, Draining: n.Draining, SilentSeconds: n.UnreachableFor.Seconds()}
		if report := o.reports[n.Name]; report != nil {
			node.Version, node.Started, node.StaleJoin = report.Version, &report.Started, report.StaleJoin
			node.LacksJoin = report.LacksJoin
		}
		for _, shard := range r.routing().shards() {
			leader, led := o.leaders[shard]
			members := r.routing().table.Shards[shard] // they follow a little later
			if !led {
				members = r.routing().members[shard]
			}
			if memberOn(leader, n.Name) != "" || slices.ContainsFunc(members, func(m wire.Member) bool { return m.ID == n.Name }) {
				node.Replicas++
			}
			if leader.Node == n.Name {
				node.Leads++
			}
		}
		if err := o.mayStop(n.Name, r.routing().shards()); err != nil {
			node.MayNotStop = err.Error()
		}
		plan.Nodes = append(plan.Nodes, node)
	}
	return plan
}

func stepsOf(plan placement.Plan) []wire.PlacementStep {
	steps := []wire.PlacementStep{}
	for _, s := range plan.Steps {
		steps = append(steps, wire.PlacementStep{Step: strings.TrimSpace(s.String()), Shard: uint32(s.Shard), Node: s.Node, Bytes: s.Bytes, Reason: s.Reason})
	}
	return steps
}

// mayStop returns an error if a shard would have no majority while a node is stopped.
func (o *observed) mayStop(node string, shards []uint32) error {
	for _, shard := range shards {
		if _, led := o.leaders[shard]; !led {
			return fmt.Errorf("shard %d has no leader at the moment: wait until it has one", shard)
		}
	}
	if err := placement.MayStop(o.cluster, node); err != nil {
		return err
	}
	// A replica that has not caught up cannot replace the one that stops.
	for _, s := range o.cluster.Shards {
		if !slices.Contains(s.Voters, node) {
			continue
		}
		ready, behind := 0, ""
		for _, other := range s.Voters {
			switch {
			case other == node:
			case o.keepsUp(o.leaders[uint32(s.Number)], other):
				ready++
			default:
				behind = other
			}
		}
		if 2*ready <= len(s.Voters) {
			return fmt.Errorf("without node %s there is no majority of shard %d: first wait until node %s is ready", node, s.Number, behind)
		}
	}
	return nil
}

// maxLag is how many entries a replica may lack and still count as up to date. The nodes do not
// answer at the same moment.
const maxLag = 500

// keepsUp reports whether a node's replica is ready, and follows this leader closely.
func (o *observed) keepsUp(leader wire.NodeStatus, node string) bool {
	s := o.replicaOn(node, leader.Shard)
	return o.isReady(leader.Shard, memberOn(leader, node)) && s.Leader == leader.Node && s.LastLogIndex+maxLag >= leader.CommitIndex
}
