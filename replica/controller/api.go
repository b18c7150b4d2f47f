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

// Start queues a write and returns at once. Wait, to be called once, returns the result, also if
// the write was refused.
func (c *Controller) Start(command store.Command) *Proposal { return c.proposer.start(command) }

// Read returns a view that is fresh enough, for any number of keys. A linearizable read waits for
// the answers of a majority, and until this replica has applied what was committed when the read
// began. It takes no lock and waits for no writer. Errors are of type *Error.
func (c *Controller) Read(ctx context.Context, o ReadOptions) (*store.View, wire.Receipt, error) {
	return c.reads.read(ctx, o)
}

// View returns the newest state that this replica has applied.
func (c *Controller) View() *store.View { return c.fsm.view() }

// Changed returns a channel that is closed when the next view is published. Call it before View,
// then wait.
func (c *Controller) Changed() <-chan struct{} { return c.fsm.changed.Wait() }

// WaitView returns the first view for which holds returns true, beginning with the present one. It
// fails when ctx or the controller ends.
func (c *Controller) WaitView(ctx context.Context, holds func(*store.View) bool) (*store.View, error) {
	return c.fsm.waitView(ctx, holds)
}

// ExpiresIn returns how long a row still lives, whose expiry is as in store.Row. While the shard
// has no leader, the time of the state machine may stand still, and the row live longer. Only the
// leader knows this time exactly. Another replica counts from when it applied the last entry, so it
// may return more than is left: little more, or, after its restart in an idle shard, for how long
// it was idle.
func (c *Controller) ExpiresIn(expires uint64) time.Duration {
	view, now := c.View(), uint64(0)
	if c.Leading() {
		now = view.TimeAt(c.fsm.stopwatch.read())
	} else {
		now = view.Elapsed() + uint64(c.fsm.sinceApplied().Milliseconds())
	}
	if expires <= now { // it is there: so it expires at any moment
		return time.Millisecond
	}
	return time.Duration(expires-now) * time.Millisecond
}

// Age returns how long ago something happened at a time of the state machine: see
// store.View.Elapsed.
func (c *Controller) Age(since uint64) time.Duration {
	return time.Duration(c.View().Elapsed()-since)*time.Millisecond + c.fsm.sinceApplied()
}

// HoldWrites keeps new writes waiting until ReleaseWrites is called with the same id, or for
// MaxHold, and returns when none is in flight. This replica must lead. Between two holds writes go
// on for at least as long as they were held: so nobody can stop them for good. On average they are
// held for a tenth of the time at most: see holdDivisor.
func (c *Controller) HoldWrites(ctx context.Context, hold kv.Hold) error {
	if r := c.guard.Raft(); r == nil || r.State() != raft.Leader {
		return c.role.misdirected()
	}
	ctx, cancel := context.WithTimeout(ctx, MaxHold)
	defer cancel()
	if !c.queue.hold(hold) {
		return newError(wire.CodeOverloaded, "writes of shard "+c.shardText+" were held for a backup or listing a moment ago: try again")
	}
	if !c.queue.awaitIdle(ctx) {
		c.queue.release(hold.ID)
		return newError(wire.CodeOverloaded, "the writes of shard "+c.shardText+" that are under way take too long: try again")
	}
	return nil
}

// ReleaseWrites lets the writes go on that HoldWrites keeps waiting under this id.
func (c *Controller) ReleaseWrites(id string) { c.queue.release(id) }

// Snapshot takes a snapshot now and returns its last index. If nothing was written since the newest
// snapshot, it returns the index of that one.
func (c *Controller) Snapshot(ctx context.Context) (uint64, error) {
	return c.diskUse.takeSnapshot(ctx)
}

// Leader returns the node that this one takes for the leader, "" if it knows none.
func (c *Controller) Leader() string { return c.role.leader() }

// Leading reports whether this node leads its shard and has applied an entry of its term.
func (c *Controller) Leading() bool { return c.role.leading() }

// LeaderChanged returns a channel that is closed when this node next hears of another leader, or
// begins to lead. Call it before Leader, then wait. Do not rely on it alone: changes while raft is
// being replaced are not announced.
func (c *Controller) LeaderChanged() <-chan struct{} { return c.guard.LeaderChanged() }

// WaitLeader waits until an entry of a later term than after has been applied here, and, where this
// node takes itself for the leader, until it may answer as one. It returns who leads as far as this
// node knows, and the term of the last applied entry.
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

// LeadFirst makes this replica call the first election of a new shard as soon as a majority of its
// members can vote, instead of after --heartbeat-timeout. It does nothing once the shard has had a
// leader. Only one member should do so, or votes are split and raft's timeouts decide. It returns
// when there is a leader, or when it gives up.
func (c *Controller) LeadFirst() { c.elections.leadFirst() }

// TransferLeadership hands leadership to a voter; "": to the voter with the longest log that could
// lead. It returns when that node leads. It does nothing if that node leads already.
func (c *Controller) TransferLeadership(ctx context.Context, to string) error {
	return c.leadership.transfer(ctx, to)
}

// ChangeMember changes one member of the shard. This replica must lead. It changes nothing, and
// fails, if the configuration is not the one that was committed at index configuration: what was
// planned for that one may be wrong for another. A change that was made already succeeds.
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

// IsMember reports whether this replica belongs to the shard and hears from its leader, as far as
// it knows. If not, it may have been removed.
func (c *Controller) IsMember() bool {
	return c.Leader() != "" && slices.ContainsFunc(c.role.servers(), func(s raft.Server) bool { return string(s.ID) == c.cfg.ID })
}

// Members are the nodes whose replicas vote in the shard, by name, with their present addresses.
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

// Locate returns the node of a replica with its addresses; they are empty if nobody knows them.
func (c *Controller) Locate(id string) wire.Member { return c.dialer.locate(id) }
