package manager

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/placement"
)

const (
	balanceInterval = time.Second            // between two passes while nothing has to move
	movingInterval  = 200 * time.Millisecond // the same while something has
)

// balancer keeps replicas and leaders where they belong. In each reconcile pass it observes the
// cluster, plans the way to a good placement, and takes the next step of each shard.
type balancer struct {
	dir      Directory
	shards   Shards
	host     Host
	observer *observer
	splits   *autoSplitter
	timeout  time.Duration // of the steps of one pass
	log      *slog.Logger

	moves leaderMoves
	limit copyLimit
}

// run takes one step after the other while the local replica leads shard 0.
func (b *balancer) run(ctx context.Context) {
	interval := balanceInterval
	for ctx.Err() == nil {
		await.Sleep(ctx, interval)
		interval = balanceInterval
		local, exists := b.dir.Local(0)
		if !exists || !local.Local.Leading() {
			continue
		}
		// After a restart the node has the table that it stored, whose settings may be out of date.
		table, _ := local.Local.View().Table()
		if !b.dir.Await(ctx, func(t *kv.Routing) bool { return t.Table.Version >= table.Version }) {
			continue
		}
		o := b.observer.observe(ctx)
		b.invite(ctx, o.wiped)
		b.splits.noteLoads(&o, &b.observer.loads, time.Now())
		if b.reconcile(ctx, o) {
			interval = movingInterval
		} else {
			b.splits.splitIfNeeded(ctx, o)
		}
	}
}

// invite tells nodes that have lost their data which cluster they belong to.
func (b *balancer) invite(ctx context.Context, wiped []wire.Node) {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	for _, n := range wiped {
		if err := b.host.Invite(ctx, n.PeerAddress, b.dir.Routing().Table); err != nil {
			b.log.Info("a node that has lost its data was not told which cluster it belongs to", "node", n.Name, "error", err)
		}
	}
}

// leaderMoves remembers since when each shard's leader should be on another node. A leader moves
// only after leaderMoveDelay: after a failure, or a person's command, nobody gains by a quick
// return.
type leaderMoves map[wire.Shard]leaderMove

type leaderMove struct {
	node  string
	since time.Time
}

const leaderMoveDelay = 10 * time.Second

// isDue notes that a shard's leader should be on a node, and reports whether it has been so for
// long.
func (w leaderMoves) isDue(shard wire.Shard, node string) bool {
	if move := w[shard]; move.node != node {
		w[shard] = leaderMove{node, time.Now()}
	}
	return time.Since(w[shard].since) >= leaderMoveDelay
}

func (w leaderMoves) forgetUnplanned(plan placement.Plan) {
	maps.DeleteFunc(w, func(shard wire.Shard, _ leaderMove) bool {
		return !slices.ContainsFunc(plan.Steps, func(s placement.Step) bool { return s.Kind == placement.MoveLeader && s.Shard == shard })
	})
}

// reconcile takes the next step of each shard, if there is one. A copy may wait for others to the
// same node. It reports whether there was any step.
func (b *balancer) reconcile(ctx context.Context, o observation) (moving bool) {
	ctx, cancel := context.WithTimeout(ctx, b.timeout)
	defer cancel()
	b.registerReadReplicas(ctx, o) // first: no router shall need one that is removed below
	busy := map[wire.Shard]bool{}
	for _, shard := range o.cluster.Shards {
		leader := o.leaders[shard.Number]
		for _, id := range slices.Concat(leader.Configuration.Voters, leader.Configuration.Learners) {
			if busy[leader.Shard] || !o.isLost(leader.Shard, id) {
				continue
			}
			busy[leader.Shard] = true
			b.log.Info("removing a member that has lost its data", "shard", leader.Shard, "member", id)
			b.noteStep(b.changeMember(ctx, leader, kv.RemoveMember, id))
		}
	}
	plan := placement.Rebalance(o.cluster)
	b.limit.update(&o, time.Now())
	for _, step := range plan.Steps {
		shard := step.Shard
		if busy[shard] || isSplitting(b.dir.Routing().Table, shard) && !o.isReplacingNode() || step.Kind == placement.MoveLeader && !b.moves.isDue(shard, step.Node) {
			continue
		}
		busy[shard] = true // also if the step waits: the shard's next one may remove a replica
		if b.limit.mustWait(&o, step) {
			continue
		}
		b.log.Info("changing the placement", "step", step.String(), "steps_left", len(plan.Steps))
		err := b.takeStep(ctx, o, step)
		b.noteStep(err)
		if err == nil {
			b.limit.count(step)
		}
	}
	b.moves.forgetUnplanned(plan)
	return len(busy) > 0
}

// isSplitting reports whether a shard takes part in a split that is not finished. Its replicas stay
// beside each other until then, unless a node leaves: a node that restarts makes its replica of
// the new shard again from the one of the old shard.
func isSplitting(table wire.Table, shard wire.Shard) bool {
	return slices.ContainsFunc(table.Splits, func(s wire.Split) bool { return s.Shard == shard || s.NewShard == shard })
}

func (b *balancer) noteStep(err error) {
	if err != nil {
		b.log.Info("a replica or leader could not be moved yet", "error", err)
	}
}

func (b *balancer) takeStep(ctx context.Context, o observation, step placement.Step) error {
	leader := o.leaders[step.Shard]
	switch step.Kind {
	case placement.AddReplica:
		if id := memberOn(leader, step.Node); o.isReady(leader.Shard, id) {
			return b.changeMember(ctx, leader, kv.PromoteMember, id)
		}
		return b.addLearner(ctx, leader, step.Node)
	case placement.AddReadReplica:
		return b.addLearner(ctx, leader, step.Node)
	case placement.RemoveReplica:
		if o.needsVote(leader, memberOn(leader, step.Node)) {
			return errors.New("without node " + step.Node + " too few voters are ready")
		}
		if leader.Node == step.Node {
			return b.transferLeader(ctx, leader.Shard, "")
		}
		return b.changeMember(ctx, leader, kv.RemoveMember, memberOn(leader, step.Node))
	default:
		return b.transferLeader(ctx, leader.Shard, step.Node)
	}
}

// addLearner has a node make a replica of a shard, and the shard add it without a vote.
func (b *balancer) addLearner(ctx context.Context, leader wire.NodeStatus, node string) error {
	if memberOn(leader, node) != "" {
		return nil // it is catching up
	}
	n, known := b.dir.Routing().Node(node)
	if !known {
		return errors.New("node " + node + " is gone")
	}
	request := wire.NewReplica{Shard: leader.Shard, Configuration: leader.Configuration.Index, Members: b.memberAddresses(leader)}
	id, err := b.dir.Node(n).AddReplica(ctx, request)
	if err != nil {
		return err
	}
	return b.changeMember(ctx, leader, kv.AddLearner, id)
}

// memberAddresses are the voters of a shard by their Raft ids.
func (b *balancer) memberAddresses(leader wire.NodeStatus) (members []wire.Member) {
	for _, id := range leader.Configuration.Voters {
		m, _ := b.dir.Member(kv.NodeOf(id))
		m.ID = id
		members = append(members, m)
	}
	return members
}

// changeMember changes a member of a shard, if its configuration is still the one that its leader
// has reported.
func (b *balancer) changeMember(ctx context.Context, leader wire.NodeStatus, change kv.MemberAction, id string) error {
	request := kv.MemberChange{Change: change, ID: id, Configuration: leader.Configuration.Index}
	return b.shards.Write(ctx, leader.Shard, func(ctx context.Context, to kv.Target) error {
		return to.Admin.ChangeMember(ctx, request)
	})
}

func (b *balancer) transferLeader(ctx context.Context, shard wire.Shard, node string) error {
	return b.shards.Write(ctx, shard, func(ctx context.Context, to kv.Target) error {
		_, err := to.Admin.Transfer(ctx, node)
		return err
	})
}
