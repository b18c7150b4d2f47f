package shardrouter

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/placement"
	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/wire"
)

// The leader of shard 0 keeps replicas and leaders where they belong. It stores nothing about that:
// in each round it looks at the cluster, plans the way to a good placement (package placement), and
// takes the next step of each shard. So a new leader goes on where the old one stopped, and a step
// of a deposed one is refused, as each change of members names the configuration that it was
// planned on.

const (
	balanceInterval = time.Second            // between two looks while nothing has to move
	movingInterval  = 200 * time.Millisecond // the same while something has
	reportTimeout   = time.Second            // for one node to say how it is
)

// keepBalanced takes one step after the other while the local replica leads shard 0.
func (r *Router) keepBalanced(ctx context.Context) {
	moves, limit := leaderMoves{}, &copyLimit{}
	interval := balanceInterval
	for ctx.Err() == nil {
		sleep(ctx, interval)
		interval = balanceInterval
		local := r.local(0)
		if local == nil || !local.Controller().Leading() {
			continue
		}
		o := r.observe(ctx)
		r.invite(ctx, o.blank)
		if r.balance(ctx, o, moves, limit) {
			interval = movingInterval
		}
	}
}

// invite tells nodes that have lost their data which cluster they belong to.
func (r *Router) invite(ctx context.Context, blank []wire.Node) {
	if r.cfg.Invite == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	for _, n := range blank {
		if err := r.cfg.Invite(ctx, n); err != nil {
			r.log.Info("a node that has lost its data was not told which cluster it belongs to", "node", n.Name, "error", err)
		}
	}
}

// leaderMoves remembers since when each shard's leader should be on another node. A leader moves
// only after leaderMoveDelay: after a failure, or a person's command, nobody gains by a quick
// return.
type leaderMoves map[uint32]leaderMove

type leaderMove struct {
	node  string
	since time.Time
}

const leaderMoveDelay = 10 * time.Second

// isDue notes that a shard's leader should be on a node, and reports whether it has been so for
// long.
func (w leaderMoves) isDue(shard uint32, node string) bool {
	if move := w[shard]; move.node != node {
		w[shard] = leaderMove{node, time.Now()}
	}
	return time.Since(w[shard].since) >= leaderMoveDelay
}

// balance takes the next step of each shard, if there is one. A copy may wait for others to the
// same node. It reports whether there was any step.
func (r *Router) balance(ctx context.Context, o observed, moves leaderMoves, limit *copyLimit) (moving bool) {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.RequestTimeout)
	defer cancel()
	busy := map[uint32]bool{}
	for _, shard := range o.cluster.Shards {
		leader := o.leaders[uint32(shard.Number)]
		for _, id := range slices.Concat(leader.Configuration.Voters, leader.Configuration.Learners) {
			if busy[leader.Shard] || !o.isLost(leader.Shard, id) {
				continue
			}
			busy[leader.Shard] = true
			r.log.Info("removing a member that has lost its data", "shard", leader.Shard, "member", id)
			r.noteStep(r.changeMember(ctx, leader, controller.RemoveMember, id))
		}
	}
	plan := placement.Rebalance(o.cluster)
	limit.update(&o, time.Now())
	for _, step := range plan.Steps {
		shard := uint32(step.Shard)
		if busy[shard] || r.isSplitting(shard) && !o.replacesNode() || step.Kind == placement.MoveLeader && !moves.isDue(shard, step.Node) {
			continue
		}
		busy[shard] = true // also if the step waits: the shard's next one may remove a replica
		if limit.mustWait(&o, step) {
			continue
		}
		r.log.Info("changing the placement", "step", step.String(), "steps_left", len(plan.Steps))
		err := r.takeStep(ctx, o, step)
		r.noteStep(err)
		if err == nil {
			limit.count(step)
		}
	}
	for shard := range moves {
		if !slices.ContainsFunc(plan.Steps, func(s placement.Step) bool { return s.Kind == placement.MoveLeader && uint32(s.Shard) == shard }) {
			delete(moves, shard)
		}
	}
	return len(busy) > 0
}

// isSplitting reports whether a shard takes part in a split that is not finished. Its replicas stay
// beside each other until then, unless a node leaves: a node that restarts makes its replica of
// the new shard again from the one of the old shard.
func (r *Router) isSplitting(shard uint32) bool {
	return slices.ContainsFunc(r.routing().table.Splits, func(s wire.Split) bool { return s.Shard == shard || s.NewShard == shard })
}

// replacesNode reports whether a node that leaves still has a replica: it has been silent for long,
// or somebody drains it. A split may be waiting for just that node, if its disk is full. Each shard
// counts: the old one keeps its replicas until the moves of the new one have ended.
func (o *observed) replacesNode() bool {
	return slices.ContainsFunc(o.cluster.Nodes, func(n placement.Node) bool {
		leaves := n.UnreachableFor >= o.cluster.ReplaceAfter || n.Draining
		for _, leader := range o.leaders {
			if leaves && memberOn(leader, n.Name) != "" {
				return true
			}
		}
		return false
	})
}

func (r *Router) noteStep(err error) {
	if err != nil {
		r.log.Info("a replica or leader could not be moved yet", "error", err)
	}
}

func (r *Router) takeStep(ctx context.Context, o observed, step placement.Step) error {
	leader := o.leaders[uint32(step.Shard)]
	switch step.Kind {
	case placement.AddReplica:
		return r.addReplica(ctx, o, leader, step.Node)
	case placement.RemoveReplica:
		if leader.Node == step.Node {
			return r.transferLeader(ctx, leader.Shard, "")
		}
		return r.changeMember(ctx, leader, controller.RemoveMember, memberOn(leader, step.Node))
	default:
		return r.transferLeader(ctx, leader.Shard, step.Node)
	}
}

// memberOn is the Raft id of a shard's member on a node; "" if there is none.
func memberOn(leader wire.NodeStatus, node string) string {
	for _, id := range slices.Concat(leader.Configuration.Voters, leader.Configuration.Learners) {
		if controller.NodeOf(id) == node {
			return id
		}
	}
	return ""
}

// addReplica takes the next step to a new voter of a shard on a node: the node makes a replica, the
// shard adds it as a learner, and promotes it when it has caught up.
func (r *Router) addReplica(ctx context.Context, o observed, leader wire.NodeStatus, node string) error {
	if id := memberOn(leader, node); id != "" {
		if o.isReady(leader.Shard, id) {
			return r.changeMember(ctx, leader, controller.PromoteMember, id)
		}
		return nil // it is catching up
	}
	n, known := r.routing().node(node)
	if !known {
		return errors.New("node " + node + " is gone")
	}
	request := wire.NewReplica{Shard: leader.Shard, Configuration: leader.Configuration.Index, Members: r.memberAddresses(leader)}
	var made wire.NewReplica
	if err := r.ask(ctx, r.nodeTarget(n), http.MethodPost, wire.PathNewReplica, request, &made); err != nil {
		return err
	}
	return r.changeMember(ctx, leader, controller.AddLearner, made.ID)
}

// memberAddresses are the voters of a shard by their Raft ids.
func (r *Router) memberAddresses(leader wire.NodeStatus) (members []wire.Member) {
	for _, id := range leader.Configuration.Voters {
		m, _ := r.Node(controller.NodeOf(id))
		m.ID = id
		members = append(members, m)
	}
	return members
}

// changeMember changes a member of a shard, if its configuration is still the one that its leader
// has told.
func (r *Router) changeMember(ctx context.Context, leader wire.NodeStatus, change controller.MemberChange, id string) error {
	request := replica.MemberChange{Change: change, ID: id, Configuration: leader.Configuration.Index}
	return r.write(ctx, leader.Shard, func(ctx context.Context, to target) error {
		if to.local != nil {
			return to.local.Controller().ChangeMember(ctx, change, id, request.Configuration)
		}
		return r.ask(ctx, to, http.MethodPost, replica.PathMembers, request, nil)
	})
}

func (r *Router) transferLeader(ctx context.Context, shard uint32, node string) error {
	return r.write(ctx, shard, func(ctx context.Context, to target) error {
		if to.local != nil {
			_, err := to.local.Transfer(ctx, node)
			return err
		}
		return r.ask(ctx, to, http.MethodPost, replica.PathTransfer, wire.TransferRequest{To: node}, nil)
	})
}
