package controller

import (
	"time"

	"github.com/hashicorp/raft"
)

// Most of what an idle replica costs is waking up the process. For each follower raft has two
// timers, for heartbeats and for the commit index, which fire at random times. The functions here
// keep both goroutines waiting in the transport, and do the periodic work of all replicas of a node
// at the same moments. So one more replica adds work, but few wake-ups.

// untilBeat is the time until the clock shows the next multiple of period. If that is almost now,
// it is the one after: a timer may fire a little early by the wall clock. So whatever that clock
// does, the result is between a tenth of the period and eleven tenths.
func untilBeat(period time.Duration) time.Duration {
	soonest := period / 10
	next := time.Now().Add(soonest)
	return soonest + next.Truncate(period).Add(period).Sub(next)
}

// longestIdlePeriod limits idlePeriod: a follower that was restarted learns from the next message
// who leads and what is committed.
const longestIdlePeriod = 200 * time.Millisecond

// idlePeriod is the time between two messages to a follower of an idle shard. It is shorter than
// the time for which contacts holds heartbeats back.
func (c *Controller) idlePeriod() time.Duration {
	return min(c.cfg.Tuning.LeaderLeaseTimeout/5, longestIdlePeriod)
}

// holdHeartbeat waits until the follower needs a heartbeat. It reports false if this node has
// stopped leading meanwhile: then a heartbeat would only delay the next election.
func (t *raftTransport) holdHeartbeat(id raft.ServerID, term uint64) (needed bool) {
	for {
		wait := t.contacts.untilHeartbeat(id, term)
		if wait == 0 {
			return true
		}
		select {
		case <-time.After(wait):
		case <-t.g.stream.done.Done():
			return false
		}
		if !t.g.stillReplicates(term, id) {
			return false
		}
	}
}

// stayAwake keeps the pipelines from waiting until end is called. Raft's transfer of leadership
// needs them while it takes the follower to be behind, which may be for a moment longer than it is.
func (c *Controller) stayAwake() (end func()) {
	c.transfers.Add(1)
	c.idleEnded.fire()
	return func() { c.transfers.Add(-1) }
}

// isIdle reports whether the follower was sent all entries, and knows that all are committed.
func (p *raftPipeline) isIdle(args *raft.AppendEntriesRequest) bool {
	return args.LeaderCommitIndex == args.PrevLogEntry && p.t.g.c.transfers.Load() == 0 && p.t.contacts.repeats(p.to, args)
}

// repeatWhileIdle sends a message again in each idle period, until raft needs the pipeline or it
// is of no more use. Raft takes the answers as they come.
func (p *raftPipeline) repeatWhileIdle(args *raft.AppendEntriesRequest) error {
	c := p.t.g.c
	for {
		woken := c.idleEnded.wait()
		if c.stores.Log.Stored() > args.PrevLogEntry || c.transfers.Load() > 0 {
			return nil
		}
		select {
		case <-time.After(untilBeat(c.idlePeriod())):
		case <-woken:
			return nil
		case <-p.ended:
			return nil
		case <-p.t.g.stream.done.Done():
			return nil
		}
		if !p.t.g.stillReplicates(args.Term, p.to) {
			return nil
		}
		if err := p.t.checkDisk(); err != nil {
			return err
		}
		if _, err := p.AppendPipeline.AppendEntries(args, &raft.AppendEntriesResponse{}); err != nil {
			return err
		}
	}
}
