package controller

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// A replica's id in Raft is never used again in its shard: a replica that has lost its disk has
// forgotten what it promised, and must not be taken for the old one. The first replicas have the
// name of their node as id, later ones have a random part behind it.

const idSeparator = "~"

// NewReplicaID returns an id for a new replica on a node.
func NewReplicaID(node string) string {
	var random [6]byte
	_, _ = rand.Read(random[:]) // never fails
	return node + idSeparator + hex.EncodeToString(random[:])
}

// NodeOf is the node of a replica.
func NodeOf(id string) string {
	node, _, _ := strings.Cut(id, idSeparator)
	return node
}

// ID is this replica's id in Raft.
func (c *Controller) ID() string { return c.cfg.ID }

// servers are the members of the shard in the newest configuration that this replica knows,
// committed or not; before Raft runs, those that it was made with.
func (c *Controller) servers() []raft.Server {
	if r := c.raft(); r != nil {
		if servers := r.GetConfiguration().Configuration().Servers; len(servers) > 0 {
			return servers
		}
	}
	return initialServers(c.cfg.Members)
}

func initialServers(members []wire.Member) []raft.Server {
	servers := make([]raft.Server, len(members))
	for i, m := range members {
		servers[i] = raft.Server{ID: raft.ServerID(m.ID), Address: raft.ServerAddress(m.ID)}
	}
	return servers
}

// IsMember reports whether this replica belongs to the shard and hears from its leader, as far as
// it knows. If not, it may have been removed.
func (c *Controller) IsMember() bool {
	return c.Leader() != "" && slices.ContainsFunc(c.servers(), func(s raft.Server) bool { return string(s.ID) == c.cfg.ID })
}

// Members are the nodes whose replicas vote in the shard, by name, with their present addresses.
func (c *Controller) Members() []wire.Member {
	var members []wire.Member
	for _, id := range voters(c.servers()) {
		m := c.Locate(id)
		if !slices.ContainsFunc(members, func(other wire.Member) bool { return other.ID == m.ID }) {
			members = append(members, m)
		}
	}
	slices.SortFunc(members, func(a, b wire.Member) int { return strings.Compare(a.ID, b.ID) })
	return members
}

// Locate returns the node of a replica with its addresses; they are empty if nobody knows them.
func (c *Controller) Locate(id string) wire.Member {
	node := NodeOf(id)
	if c.cfg.Locate != nil {
		if m, known := c.cfg.Locate(node); known {
			return m
		}
	}
	for _, m := range c.cfg.Members {
		if NodeOf(m.ID) == node {
			m.ID = node
			return m
		}
	}
	return wire.Member{ID: node}
}

// voters are the ids of those members that vote, in the order of the configuration.
func voters(servers []raft.Server) []string { return withSuffrage(servers, raft.Voter) }

func withSuffrage(servers []raft.Server, suffrage raft.ServerSuffrage) []string {
	var ids []string
	for _, s := range servers {
		if s.Suffrage == suffrage {
			ids = append(ids, string(s.ID))
		}
	}
	return ids
}

// controlPeers are the connections to other replicas, made when they are first needed.
type controlPeers struct {
	sync.RWMutex
	byID map[string]*controlPeer
}

// controlPeer returns the control connection to a replica.
func (c *Controller) controlPeer(id string) *controlPeer {
	c.peers.RLock()
	p := c.peers.byID[id]
	c.peers.RUnlock()
	if p != nil {
		return p
	}
	c.peers.Lock()
	defer c.peers.Unlock()
	if p := c.peers.byID[id]; p != nil {
		return p
	}
	if c.ctx.Err() != nil {
		return &controlPeer{c: c, id: id} // a nil queue takes nothing: send answers not ok
	}
	p = &controlPeer{c: c, id: id, queue: make(chan controlRequest, controlQueue)}
	c.peers.byID[id] = p
	c.joined.Add(1)
	go func() {
		defer c.joined.Done()
		p.run(c.ctx)
	}()
	return p
}

// others are the connections to all other voters.
func (c *Controller) others() []*controlPeer {
	var others []*controlPeer
	for _, id := range voters(c.servers()) {
		if id != c.cfg.ID {
			others = append(others, c.controlPeer(id))
		}
	}
	return others
}

// MemberChange says how the members of a shard change.
type MemberChange int

const (
	AddLearner    MemberChange = 1 // the replica gets the log, and does not vote
	PromoteMember MemberChange = 2 // a learner votes from now on
	RemoveMember  MemberChange = 3
)

// ChangeMember changes one member of the shard. This replica must lead. It changes nothing, and
// fails, if the configuration is not the one that was committed at index configuration: what was
// planned for that one may be wrong for another. A change that was made already succeeds.
func (c *Controller) ChangeMember(ctx context.Context, change MemberChange, id string, configuration uint64) error {
	r := c.raft()
	if r == nil || !c.Leading() {
		return c.misdirected()
	}
	if configuration == 0 { // raft would not compare it
		return newError(wire.CodeConflict, "the change of a member must name the configuration that it was planned on")
	}
	timeout := c.cfg.Tuning.ProposalTimeout
	c.changing.Lock()
	defer c.changing.Unlock()
	if err := c.checkChangeWithLog(ctx, change, id); err != nil || c.isDone(change, id) {
		return err
	}
	var future raft.IndexFuture
	switch change {
	case AddLearner:
		future = r.AddNonvoter(raft.ServerID(id), raft.ServerAddress(id), configuration, timeout)
	case PromoteMember:
		future = r.AddVoter(raft.ServerID(id), raft.ServerAddress(id), configuration, timeout)
	default:
		future = r.RemoveServer(raft.ServerID(id), configuration, timeout)
	}
	err := c.await(future, timeout)
	switch {
	case err == nil:
		c.log.Info("the members of the shard changed", "change", int(change), "member", id)
		return nil
	case errors.Is(err, raft.ErrNotLeader):
		return c.misdirected()
	case strings.Contains(err.Error(), "configuration changed since"): // raft has no name for this error
		return newError(wire.CodeConflict, "the members of shard "+c.shardText+" have changed since this was planned")
	}
	return newError(wire.CodeUnknownOutcome, fmt.Sprintf("member %s of shard %s may or may not have changed: %v", id, c.shardText, err))
}

// isDone reports whether a change was made and committed already.
func (c *Controller) isDone(change MemberChange, id string) bool {
	committed := c.View().Configuration()
	switch change {
	case AddLearner:
		return slices.Contains(committed.Learners, id) || slices.Contains(committed.Voters, id)
	case PromoteMember:
		return slices.Contains(committed.Voters, id)
	}
	return !slices.Contains(committed.Learners, id) && !slices.Contains(committed.Voters, id)
}

// checkChangeWithLog checks a removal again when the log is applied, as the log may have a split.
// That takes a log entry. So the first check comes before it: a removal that has to wait is asked
// for several times a second.
func (c *Controller) checkChangeWithLog(ctx context.Context, change MemberChange, id string) error {
	if err := c.checkChange(change, id); err != nil || change != RemoveMember {
		return err
	}
	if err := c.awaitLogApplied(ctx); err != nil {
		return newError(wire.CodeConflict, fmt.Sprintf("shard %s has not applied its log yet: %v", c.shardText, err))
	}
	return c.checkChange(change, id)
}

// checkChange refuses changes that could cost data.
func (c *Controller) checkChange(change MemberChange, id string) error {
	switch {
	case change == RemoveMember && id == c.cfg.ID:
		// Without a committed entry for it, only this replica would have the newest log, and it
		// could not be elected any more.
		return newError(wire.CodeConflict, "this replica leads shard "+c.shardText+": hand over the leadership first")
	case change == RemoveMember && len(c.View().SplitSnapshots()) > 0:
		// A restarted replica of the new shard needs the part of its neighbour.
		return newError(wire.CodeConflict, "shard "+c.shardText+" has just split: its replicas stay until the new shard has snapshots")
	case change == PromoteMember && !slices.Contains(c.View().Configuration().Learners, id) && !c.isDone(change, id):
		return newError(wire.CodeConflict, id+" is no learner of shard "+c.shardText)
	}
	return nil
}

// CommittedMembers returns the committed configuration, by a linearizable read.
func (c *Controller) CommittedMembers(ctx context.Context) (store.Configuration, error) {
	view, _, err := c.Read(ctx, ReadOptions{Consistency: wire.Linearizable})
	if err != nil {
		return store.Configuration{}, err
	}
	return view.Configuration(), nil
}

// awaitLogApplied waits until all that is in the leader's log now has been applied. Raft's Barrier
// must not be used for this: the state machine never gets its entry, so reads would wait for it
// until the next write.
func (c *Controller) awaitLogApplied(ctx context.Context) error {
	_, err := c.Start(store.Command{Kind: store.CommandTick}).Wait(ctx)
	return err
}
