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
	movingInterval  = 200 * time.Millisecond // between two passes while replicas or leaders are moving
)

// balancer keeps replicas and leaders where they belong. In each reconcile pass it observes the
// cluster, plans the way to a good placement, and takes the next step of each shard.
type balancer struct {
	dir      Directory
	shards   Shards
	host     Host
	observer *observer
	splits   *autoSplitter
	timeout  time.Duration // for all steps of one pass together
	log      *slog.Logger

	moves leaderMoves
	limit copyLimit
}

// run repeats the reconcile pass until ctx ends. It acts only while the local replica leads shard
// 0.
func (b *balancer) run(ctx context.Context) {
	interval := balanceInterval
	for ctx.Err() == nil {
		await.Sleep(ctx, interval)
		interval = balanceInterval
		local, exists := b.dir.Local(0)
		if !exists || !local.Local.Leading() {
			continue
		}
		// Wait until the directory's slot table is as new as the local replica's. After a restart
		// the directory starts with the table saved on disk, whose settings may be out of date.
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
			b.log.Info("a node that has lost its data was not told which cluster it belongs to",
				"node", n.Name, "error", err)
		}
	}
}

// leaderMoves records, for each shard, since when the plan has wanted its leader on another node.
// The leader is moved only after leaderMoveDelay, because moving it back right after a failure or a
// manual transfer would help nobody.
type leaderMoves map[wire.Shard]leaderMove

type leaderMove struct {
	node  string
	since time.Time
}

const leaderMoveDelay = 10 * time.Second

// isDue records that the plan wants the shard's leader on node, and reports whether that has been
// the case for at least leaderMoveDelay.
func (w leaderMoves) isDue(shard wire.Shard, node string) bool {
	if move := w[shard]; move.node != node {
		w[shard] = leaderMove{node, time.Now()}
	}
	return time.Since(w[shard].since) >= leaderMoveDelay
}

func (w leaderMoves) forgetUnplanned(plan placement.Plan) {
	maps.DeleteFunc(w, func(shard wire.Shard, _ leaderMove) bool {
		return !slices.ContainsFunc(plan.Steps, func(s placement.Step) bool {
			return s.Kind == placement.MoveLeader && s.Shard == shard
		})
	})
}

// reconcile takes the next step of each shard that has one. A copy may have to wait for other
// copies to the same node. The result reports whether any shard took a step or is waiting to start
// a copy.
func (b *balancer) reconcile(ctx context.Context, o observation) (moving bool) {
	ctx, cancel := context.WithTimeout(ctx, b.timeout)
	defer cancel()
	// do this first, so that routers stop depending on a read replica that is removed below
	b.registerReadReplicas(ctx, o)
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
		if busy[shard] || (isSplitting(b.dir.Routing().Table, shard) && !o.isReplacingNode()) ||
			(step.Kind == placement.MoveLeader && !b.moves.isDue(shard, step.Node)) {
			continue
		}
		busy[shard] = true // set even if the step has to wait, because the shard's next step may remove a replica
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

// isSplitting reports whether a shard is the old or the new shard of an unfinished split. Until the
// split is finished, the balancer keeps the replicas of both shards on the same nodes, unless a
// node is leaving. The reason is that a node that restarts rebuilds its replica of the new shard
// from its replica of the old shard.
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
		if id := memberOn(leader, step.Node); o.isUpToDate(leader, id) {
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

// addLearner asks a node to create a replica of a shard, and then asks the shard's leader to add
// that replica as a learner.
func (b *balancer) addLearner(ctx context.Context, leader wire.NodeStatus, node string) error {
	if memberOn(leader, node) != "" {
		return nil // the replica is already a member and is catching up
	}
	n, known := b.dir.Routing().Node(node)
	if !known {
		return errors.New("node " + node + " is gone")
	}
	request := wire.NewReplica{
		Shard:         leader.Shard,
		Configuration: leader.Configuration.Index,
		Members:       b.memberAddresses(leader),
	}
	id, err := b.dir.Node(n).AddReplica(ctx, request)
	if err != nil {
		return err
	}
	return b.changeMember(ctx, leader, kv.AddLearner, id)
}

// memberAddresses returns the addresses of a shard's voters, each with its Raft id as the ID.
func (b *balancer) memberAddresses(leader wire.NodeStatus) (members []wire.Member) {
	for _, id := range leader.Configuration.Voters {
		m, _ := b.dir.Member(kv.NodeOf(id))
		m.ID = id
		members = append(members, m)
	}
	return members
}

// changeMember adds, promotes or removes a member of a shard. The change is refused if the shard's
// configuration is no longer the one in the leader's report.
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
