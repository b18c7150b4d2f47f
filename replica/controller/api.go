package controller

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica/raftguard"
	"github.com/kvorum/kvorum/store"
)

// Start queues a write and returns immediately. The caller must call Wait on the proposal exactly
// once to get the result. If the write was refused, Wait returns the error.
func (c *Controller) Start(command store.Command) *Proposal { return c.proposer.start(command) }

// Read returns a view that is as fresh as o requires. The caller may read any number of keys from
// the view. A linearizable read waits until a majority has confirmed the leader's term, and until
// this replica has applied everything that was committed when the read began. Read neither locks
// the data nor waits for writers. Errors are of type *Error.
func (c *Controller) Read(ctx context.Context, o ReadOptions) (*store.View, wire.Receipt, error) {
	return c.reads.read(ctx, o)
}

// View returns the newest state that this replica has applied.
func (c *Controller) View() *store.View { return c.fsm.view() }

// Changed returns a channel that is closed when the next view is published. To miss no view, call
// Changed first, then View, and then wait on the channel.
func (c *Controller) Changed() <-chan struct{} { return c.fsm.changed.Wait() }

// WaitView returns the first view for which holds returns true, starting with the current view. It
// fails if ctx ends or the controller closes.
func (c *Controller) WaitView(ctx context.Context, holds func(*store.View) bool) (*store.View, error) {
	return c.fsm.waitView(ctx, holds)
}

// ExpiresIn returns the remaining lifetime of a row, given its store.Row.Expires. The row may live
// longer than that, because the state machine's clock can stand still while the shard has no
// leader.
//
// Only the leader knows that clock exactly. Any other replica estimates it from the time since it
// applied the last entry, so its result may be too high. The error is usually small, but after a
// restart in an idle shard it can be as large as the time for which the shard was idle.
func (c *Controller) ExpiresIn(expires uint64) time.Duration {
	view, now := c.View(), uint64(0)
	if c.Leading() {
		now = view.TimeAt(c.fsm.stopwatch.read())
	} else {
		now = view.Elapsed() + uint64(c.fsm.sinceApplied().Milliseconds())
	}
	if expires <= now { // the row is overdue but still exists, so it will expire at any moment
		return time.Millisecond
	}
	return time.Duration(expires-now) * time.Millisecond
}

// Age returns how much time has passed since the given reading of the state machine's clock (see
// store.View.Elapsed).
func (c *Controller) Age(since uint64) time.Duration {
	return time.Duration(c.View().Elapsed()-since)*time.Millisecond + c.fsm.sinceApplied()
}

// HoldWrites keeps new writes waiting until ReleaseWrites is called with the same id, or for at
// most MaxHold. It returns when no write is in flight. This replica must be the leader. Between two
// holds, writes continue for at least as long as they were held, so nobody can stop them
// permanently. On average they are held for at most a tenth of the time: see holdDivisor.
func (c *Controller) HoldWrites(ctx context.Context, hold kv.Hold) error {
	if r := c.guard.Raft(); r == nil || r.State() != raft.Leader {
		return c.role.misdirected()
	}
	ctx, cancel := context.WithTimeout(ctx, MaxHold)
	defer cancel()
	if !c.queue.hold(hold) {
		return newError(wire.CodeOverloaded,
			"writes of shard "+c.shardText+" were held for a backup or listing a moment ago: try again")
	}
	if !c.queue.awaitIdle(ctx) {
		c.queue.release(hold.ID)
		return newError(wire.CodeOverloaded,
			"the writes of shard "+c.shardText+" that are under way take too long: try again")
	}
	return nil
}

// TickAt implements kv.ReplicaAdmin.TickAt.
func (c *Controller) TickAt(ctx context.Context, at uint64) (index uint64, err error) {
	return c.proposer.tickAt(ctx, at)
}

// ReleaseWrites ends the hold that HoldWrites began with this id, so that writes continue.
func (c *Controller) ReleaseWrites(id string) { c.queue.release(id) }

// Snapshot takes a snapshot now and returns its last index. If nothing was written since the newest
// snapshot, it returns the index of that snapshot.
func (c *Controller) Snapshot(ctx context.Context) (uint64, error) {
	return c.diskUse.takeSnapshot(ctx)
}

// Leader returns the name of the node that this replica believes to be the leader, or "" if it
// knows of no leader.
func (c *Controller) Leader() string { return c.role.leader() }

// LeaderIsLate reports whether this replica knows no leader, or follows a leader that has sent
// nothing for half of the heartbeat timeout.
func (c *Controller) LeaderIsLate() bool {
	r := c.guard.Raft()
	if r == nil || r.State() == raft.Leader {
		return false
	}
	return !hasLeader(r) || time.Since(r.LastContact()) > c.cfg.Tuning.HeartbeatTimeout/2
}

// Leading reports whether this node leads its shard and has applied an entry of its term.
func (c *Controller) Leading() bool { return c.role.leading() }

// LeaderChanged returns a channel that is closed when this node next learns of a new leader or
// becomes the leader. To miss no change, call LeaderChanged first, then Leader, and then wait on
// the channel. Callers also need a timeout, because changes are not announced while the raft
// instance is being replaced.
func (c *Controller) LeaderChanged() <-chan struct{} { return c.guard.LeaderChanged() }

// WaitLeader waits until this replica has applied an entry whose term is greater than after, and
// knows a leader. If this node is that leader, WaitLeader also waits until it is ready to serve
// requests (see Leading). It returns the leader's node and the term of the last applied entry.
func (c *Controller) WaitLeader(ctx context.Context, after uint64) (leader string, term uint64, err error) {
	view, err := c.WaitView(ctx, func(v *store.View) bool {
		if v.Term() <= after {
			return false
		}
		leader = c.Leader()
		return leader != "" && (leader != c.cfg.Node || c.Leading())
	})
	if err != nil {
		return "", 0, err
	}
	return leader, view.Term(), nil
}

// LeadFirst makes this replica start the first election of a new shard as soon as a majority of the
// members can vote, instead of waiting for --heartbeat-timeout. It does nothing if the shard has
// had an election before. Only one member should call it; otherwise the votes are split, and the
// election has to wait for raft's own timeouts. LeadFirst returns when there is a leader, or after
// leadFirstTime.
func (c *Controller) LeadFirst() { c.elections.leadFirst() }

// TransferLeadership hands leadership to the voter on the node named to. If to is "", it chooses
// the voter with the longest log among those that are fit to lead. It returns when that node has
// become the leader, and does nothing if the node is the leader already.
func (c *Controller) TransferLeadership(ctx context.Context, to string) error {
	return c.leadership.transfer(ctx, to)
}

// ChangeMember adds, promotes or removes one member of the shard. This replica must be the leader.
// configuration is the log index of the Raft configuration on which the caller based its decision.
// If the members have changed since then, ChangeMember fails without effect, because the change may
// no longer be right. Repeating a change that was already made succeeds.
func (c *Controller) ChangeMember(ctx context.Context, change kv.MemberAction, id string, configuration uint64) error {
	return c.membership.change(ctx, change, id, configuration)
}

// CommittedMembers returns the committed configuration, by a linearizable read.
func (c *Controller) CommittedMembers(ctx context.Context) (store.Configuration, error) {
	view, _, err := c.Read(ctx, ReadOptions{Consistency: wire.Linearizable})
	if err != nil {
		return store.Configuration{}, err
	}
	return view.Configuration(), nil
}

// IsMember reports whether this replica is in the newest configuration that it knows, and knows a
// leader. If it returns false, the replica may have been removed from the shard.
func (c *Controller) IsMember() bool {
	return c.Leader() != "" &&
		slices.ContainsFunc(c.role.servers(), func(s raft.Server) bool { return string(s.ID) == c.cfg.ID })
}

// Members returns the nodes that have a voting replica of the shard, sorted by name, with their
// current addresses.
func (c *Controller) Members() []wire.Member {
	var members []wire.Member
	for _, id := range raftguard.Voters(c.role.servers()) {
		m := c.Locate(id)
		if !slices.ContainsFunc(members, func(other wire.Member) bool { return other.ID == m.ID }) {
			members = append(members, m)
		}
	}
	slices.SortFunc(members, func(a, b wire.Member) int { return strings.Compare(a.ID, b.ID) })
	return members
}

// Locate returns the node that runs the replica with this id. The node's addresses are empty if
// they are unknown.
func (c *Controller) Locate(id string) wire.Member { return c.dialer.locate(id) }
