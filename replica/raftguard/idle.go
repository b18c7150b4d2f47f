package raftguard

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/await"
)

// The main cost of an idle replica is that it wakes up the process. For each follower, raft has two
// timers that fire at random times: one for heartbeats, and one for sending the commit index. The
// functions in this file block the goroutines of both timers inside the transport, and do the
// periodic work of all replicas of a node at the same moments. An additional replica therefore adds
// work, but hardly any wake-ups.

// longestIdlePeriod is the upper limit of idlePeriod. It is short because a restarted follower must
// wait for the next message to learn who the leader is and what is committed.
const longestIdlePeriod = 200 * time.Millisecond

// idlePeriod is the time between two messages to a follower of an idle shard. It is shorter than
// contacts.enough, so a follower that answers these messages needs no heartbeats.
func (t *transport) idlePeriod() time.Duration {
	return min(t.cfg.Raft.LeaderLeaseTimeout/5, longestIdlePeriod)
}

// holdHeartbeat waits until the follower needs a heartbeat. It returns false if this node has
// stopped leading in the meantime, because a heartbeat would then only delay the next election.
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

// StayAwake keeps the pipelines out of repeatWhileIdle until end is called. A leadership transfer
// needs the pipeline for as long as raft believes that the follower is behind, and raft may still
// believe that for a moment after the follower has caught up.
func (t *Traffic) StayAwake() (end func()) {
	t.transfers.Add(1)
	t.idleEnded.Fire()
	return func() { t.transfers.Add(-1) }
}

// isIdle reports whether the follower was sent all entries, and knows that all are committed.
func (p *pipeline) isIdle(args *raft.AppendEntriesRequest) bool {
	return args.LeaderCommitIndex == args.PrevLogEntry && p.t.traffic.transfers.Load() == 0 &&
		p.t.contacts.repeats(p.to, args)
}

// repeatWhileIdle resends an empty message once per idle period. It returns when raft has something
// new to send, or when the pipeline or the leadership ends. Raft receives the answers as usual.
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

// contacts records, for each follower, the newest replication message that the follower has
// answered. Any message from the leader keeps a follower from starting an election, and any answer
// renews the leader's lease. Heartbeats are therefore held back while the follower answers other
// messages. In a busy shard this relieves the followers' main loops, through which all heartbeats
// pass (guard G1, heartbeat race). In an idle shard it saves wake-ups. A follower that answers
// nothing gets every heartbeat.
type contacts struct {
	enough time.Duration // how long an answered message makes heartbeats unnecessary, counted from when it was sent

	mu   sync.Mutex
	last map[raft.ServerID]contact
}

// contact is an answered message: its term, its commit index, and when it was sent.
type contact struct {
	term, commit uint64
	sent         time.Time
}

// newContacts returns contacts that hold heartbeats back for at most 4/10 of the leader's lease.
// That cannot trigger an election, because the lease is never longer than the heartbeat timeout.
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

// untilHeartbeat returns the time until the follower needs a heartbeat in this term, or 0 if it
// needs one now.
func (c *contacts) untilHeartbeat(id raft.ServerID, term uint64) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	last := c.last[id]
	if last.term != term {
		return 0
	}
	return max(c.enough-time.Since(last.sent), 0)
}

// repeats reports whether a pipeline message would tell the follower nothing new: it has no
// entries, and the follower has already accepted the same commit index in this term. Raft sends a
// message without entries only after it has sent all entries, so the follower was able to advance
// to that commit index.
func (c *contacts) repeats(id raft.ServerID, args *raft.AppendEntriesRequest) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	last := c.last[id]
	return len(args.Entries) == 0 && last.term == args.Term && last.commit == args.LeaderCommitIndex
}
