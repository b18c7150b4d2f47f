package raftguard

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/await"
)

// Most of what an idle replica costs is waking up the process. For each follower raft has two
// timers, for heartbeats and for the commit index, which fire at random times. The functions here
// keep both goroutines waiting in the transport, and do the periodic work of all replicas of a node
// at the same moments. So one more replica adds work, but few wake-ups.

// longestIdlePeriod limits idlePeriod: a follower that was restarted learns from the next message
// who leads and what is committed.
const longestIdlePeriod = 200 * time.Millisecond

// idlePeriod is the time between two messages to a follower of an idle shard. It is shorter than
// the time for which contacts holds heartbeats back.
func (t *transport) idlePeriod() time.Duration {
	return min(t.cfg.Raft.LeaderLeaseTimeout/5, longestIdlePeriod)
}

// holdHeartbeat waits until the follower needs a heartbeat. It reports false if this node has
// stopped leading meanwhile: then a heartbeat would only delay the next election.
func (t *transport) holdHeartbeat(id raft.ServerID, term uint64) (needed bool) {
	for {
		wait := t.contacts.untilHeartbeat(id, term)
		if wait == 0 {
			return true
		}
		select {
		case <-time.After(wait):
		case <-t.stream.done.Done():
			return false
		}
		if !Replicates(t.raft.Load(), term, id) {
			return false
		}
	}
}

// StayAwake keeps the pipelines from waiting until end is called. Raft's transfer of leadership
// needs them while it takes the follower to be behind, which may be for a moment longer than it is.
func (t *Traffic) StayAwake() (end func()) {
	t.transfers.Add(1)
	t.idleEnded.Fire()
	return func() { t.transfers.Add(-1) }
}

// isIdle reports whether the follower was sent all entries, and knows that all are committed.
func (p *pipeline) isIdle(args *raft.AppendEntriesRequest) bool {
	return args.LeaderCommitIndex == args.PrevLogEntry && p.t.traffic.transfers.Load() == 0 && p.t.contacts.repeats(p.to, args)
}

// repeatWhileIdle sends a message again in each idle period, until raft needs the pipeline or it
// is of no more use. Raft takes the answers as they come.
func (p *pipeline) repeatWhileIdle(args *raft.AppendEntriesRequest) error {
	for {
		woken := p.t.traffic.idleEnded.Wait()
		if p.t.logEnd() > args.PrevLogEntry || p.t.traffic.transfers.Load() > 0 {
			return nil
		}
		select {
		case <-time.After(await.UntilBeat(p.t.idlePeriod())):
		case <-woken:
			return nil
		case <-p.ended:
			return nil
		case <-p.t.stream.done.Done():
			return nil
		}
		if !Replicates(p.t.raft.Load(), args.Term, p.to) {
			return nil
		}
		if err := p.t.checkDisk(); err != nil {
			return err
		}
		if _, err := p.send(args, &raft.AppendEntriesResponse{}); err != nil {
			return err
		}
	}
}

// contacts remembers, for each follower, the newest replication message that it answered. Any
// message from the leader keeps a follower from starting an election, and any answer renews the
// leader's lease. So a heartbeat is held back while the follower answers other messages. That keeps
// heartbeats out of the main loops of a busy shard, through which they pass here (guard G1,
// heartbeat race), and lets an idle one sleep. A follower that answers nothing gets every
// heartbeat.
type contacts struct {
	enough time.Duration // how long ago may a message have been sent

	mu   sync.Mutex
	last map[raft.ServerID]contact
}

// contact is an answered message: its term, its commit index, and when it was sent.
type contact struct {
	term, commit uint64
	sent         time.Time
}

// newContacts: a follower hears nothing for at most 4/10 of the leader's lease, which is not longer
// than the heartbeat timeout.
func newContacts(lease time.Duration) *contacts {
	return &contacts{enough: lease * 4 / 10, last: map[raft.ServerID]contact{}}
}

// answered remembers a message that the follower accepted.
func (c *contacts) answered(id raft.ServerID, args *raft.AppendEntriesRequest, sent time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if before := c.last[id]; args.Term > before.term || (args.Term == before.term && sent.After(before.sent)) {
		c.last[id] = contact{args.Term, args.LeaderCommitIndex, sent}
	}
}

// untilHeartbeat is the time until the follower needs a heartbeat of this term; 0 if it does now.
func (c *contacts) untilHeartbeat(id raft.ServerID, term uint64) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	last := c.last[id]
	if last.term != term {
		return 0
	}
	return max(c.enough-time.Since(last.sent), 0)
}

// repeats reports whether a message of the pipeline tells the follower nothing new. A message
// without entries means that the follower was sent all there are, so it knows the commit index that
// it was told.
func (c *contacts) repeats(id raft.ServerID, args *raft.AppendEntriesRequest) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	last := c.last[id]
	return len(args.Entries) == 0 && last.term == args.Term && last.commit == args.LeaderCommitIndex
}
