package controller

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica/raftguard"
)

// A leader whose disk fails or stalls stops sending messages (guard G7, failed disk), so the
// followers would elect a new leader after --heartbeat-timeout. To save that time, the leader first
// sends raft's TimeoutNow message to the best follower, which starts an election immediately.
// Raft's own leadership transfer is of no use here: it needs raft's main loop, which is blocked on
// the disk, and it replicates entries first.
//
// The message cannot harm the data, because voters still compare logs before they vote. But it
// could depose a healthy leader, or cause rapid changes of leader while all disks are slow. These
// rules prevent that:
//
//   - A leader sends the message only once per term, and only after it has applied an entry of that
//     term. So every term makes progress.
//   - If writes are slow but none has failed, a leader sends the message only after it has led for
//     more than twice DiskStallTimeout.
//   - The message is not sent if the slow write has finished by the time the successor is chosen.
//     The successor may lack that entry, and would then depose the leader without winning the
//     election.
//   - The message goes only to a voter in the sender's term, and is not sent at all if any voter is
//     in a later term. The sender may have been paused, and may not know of a newer leader.
//   - A replica that knows a leader ignores the message from any other sender (see raftguard).
//
// If the message is lost or the election fails, the followers time out as usual.

// successors chooses the next leader, and tells it to take over when this leader's disk fails.
type successors struct {
	*env
	role    *role
	peers   *controlPeers
	avoided *slowMembers
	// timeoutNowTerm is the newest term in which this replica, as the leader, told another replica
	// to take over.
	timeoutNowTerm atomic.Uint64
}

// sendTimeoutNow tells another voter to take over, if this replica is the leader. It returns
// immediately. The work continues in a goroutine, which runs for at most HeartbeatTimeout/4 plus
// two RPCTimeouts, and for which Close does not wait.
func (s *successors) sendTimeoutNow() { s.sendTimeoutNowIf(func() bool { return true }) }

// sendTimeoutNowIf is like sendTimeoutNow, but sends the message only if isNeeded still returns
// true after the successor has been chosen.
func (s *successors) sendTimeoutNowIf(isNeeded func() bool) {
	instance := s.guard.Instance()
	if instance == nil {
		return
	}
	term := s.role.readyTerm.Load()
	if !s.role.leading() {
		return
	}
	for last := s.timeoutNowTerm.Load(); ; last = s.timeoutNowTerm.Load() {
		if last >= term {
			return
		}
		if s.timeoutNowTerm.CompareAndSwap(last, term) {
			break
		}
	}
	go s.tellBest(instance, term, isNeeded)
}

// lastEntryTime is how long the followers get to store the leader's last entry before their logs
// are compared. The leader was sending that entry when its own write failed, so the entry may have
// reached only one follower, and then only that follower can win the election.
const lastEntryTime = 20 * time.Millisecond

func (s *successors) tellBest(instance *raftguard.Instance, term uint64, isNeeded func() bool) {
	start := time.Now()
	// Limit the search for a successor to this time. If it took longer, it would save little over
	// the first follower's own timeout.
	soon := s.cfg.Tuning.HeartbeatTimeout / staggerDivisor
	ctx, cancel := context.WithTimeout(s.ctx, soon)
	defer cancel()
	await.Sleep(ctx, min(soon/4, lastEntryTime))
	to, err := s.best(ctx, term)
	if !isNeeded() {
		// allow another attempt in this term, in case a later write is slow
		s.timeoutNowTerm.CompareAndSwap(term, term-1)
		s.log.Info("a log write was slow, but has ended: this node remains the leader", "term", term)
		return
	}
	if err == nil {
		err = instance.SendTimeoutNow(to)
	}
	if err != nil {
		s.log.Warn("this leader's disk is not ok, and no other node could be told to take over: "+
			"they elect a new leader after --heartbeat-timeout", "term", term, "error", err)
		return
	}
	s.log.Info("this leader's disk is not ok: another node was told to take over",
		"term", term, "to", to, "took", time.Since(start))
}

// best asks all other voters for their status, and returns the one with the longest log among those
// that are in term and fit to lead. It uses the answers that arrive within ConfirmTimeout. It
// returns an error if any voter is in a later term, because then this leader has been deposed.
func (s *successors) best(ctx context.Context, term uint64) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Tuning.ConfirmTimeout)
	defer cancel()
	type answer struct {
		id    string
		reply controlFrame
		ok    bool
	}
	others := s.peers.others()
	answers := make(chan answer, len(others))
	for _, p := range others {
		p.send(controlFrame{kind: controlStatus}, func(reply controlFrame, ok bool) {
			answers <- answer{p.id, reply, ok}
		})
	}
	best, longest := "", uint64(0) // the replica with the longest log, and its last index
	for range others {
		select {
		case a := <-answers:
			if a.ok && a.reply.term > term {
				return "", newError(wire.CodeConflict, fmt.Sprintf(
					"node %s is already in a later term of shard %s: look at cluster status",
					kv.NodeOf(a.id), s.shardText))
			}
			couldLead := a.ok && a.reply.answer == controlYes && a.reply.term == term
			if s.avoided.has(a.id) {
				a.reply.index = 0 // choose a member with a slow link only if there is no other
			}
			if couldLead && (best == "" || a.reply.index > longest) {
				best, longest = a.id, a.reply.index
			}
		case <-ctx.Done():
		}
	}
	if best == "" {
		return "", newError(wire.CodeConflict, "no other voter of shard "+s.shardText+" is up and fit to lead")
	}
	return best, nil
}
