package controller

import (
	"sync/atomic"
	"time"
)

// noticeDelay is how long the leader waits for a further entry before it sends a commit notice.
// Each entry carries the commit index anyway, so a busy shard needs no notices.
const noticeDelay = time.Millisecond

// commitNotices tells the followers the commit index when the leader has no further entries to
// send. Raft would tell them only after one to two commit timeouts, which would delay the watches
// at the followers. The followers pass each notice to commitPoints.
type commitNotices struct {
	*env
	role  *role
	peers *controlPeers
	due   atomic.Pointer[time.Timer] // calls send; nil if no notice was scheduled yet
}

// schedule is called when the entry at index, which this leader has written in term, is committed.
func (n *commitNotices) schedule(term, index uint64) {
	if r := n.guard.Raft(); r == nil || r.LastIndex() > index {
		return // the next entry will cause a notice
	}
	if before := n.due.Swap(time.AfterFunc(noticeDelay, func() { n.send(term, index) })); before != nil {
		before.Stop()
	}
}

// cancel is called when a further entry is proposed.
func (n *commitNotices) cancel() {
	if due := n.due.Load(); due != nil {
		due.Stop()
	}
}

func (n *commitNotices) send(term, index uint64) {
	instance := n.guard.Instance()
	// A follower takes a notice as a sign that the leader works, so guard G7 applies to it.
	if instance == nil || ledTerm(instance.Raft()) != term || !n.canStoreEntries() {
		return
	}
	notice := controlFrame{kind: controlCommit, term: term, index: index}
	for _, server := range n.role.servers() {
		// Skip members that are down, because each notice would cause a dial.
		if id := string(server.ID); instance.HasAnswered(id, term, n.cfg.Tuning.HeartbeatTimeout) {
			n.peers.get(id).send(notice, func(controlFrame, bool) {})
		}
	}
}
