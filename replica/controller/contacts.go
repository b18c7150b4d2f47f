package controller

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// contacts remembers, for each follower, the newest replication message that it answered. Any
// message from the leader keeps a follower from starting an election, and any answer renews the
// leader's lease. So a heartbeat is held back while the follower answers other messages. That keeps
// heartbeats out of the main loops of a busy shard, through which they pass here (guard G1), and
// lets an idle one sleep (idle.go). A follower that answers nothing gets every heartbeat.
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
