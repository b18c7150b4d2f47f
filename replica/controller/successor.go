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

// A leader whose disk fails or stalls sends no more messages (guard G7, failed disk), and the
// others would elect a new leader after --heartbeat-timeout. To save that time, it first tells the
// best of them to start an election now, by raft's TimeoutNow message. It can't use raft's own
// leadership transfer: that needs raft's main loop, which waits for the disk, and first replicates
// entries.
//
// The message can't harm the data, since the others still compare logs before they vote. But it
// could depose a healthy leader, or make leaders follow each other quickly while all disks are
// slow. Therefore
//
//   - a leader sends it once in a term, and only if an entry of its term was applied: so each term
//     makes progress;
//   - if no write has failed yet, only a leader of more than 2 x DiskStallTimeout sends it;
//   - it is not sent if no write is slow any more once the successor is chosen: that node may lack
//     the entry that was slow, and would depose the leader without winning the election;
//   - only a voter of the same term gets it, and nobody if some voter is in a later term: the
//     sender may have been paused, and not know of a later leader;
//   - a node that follows a leader, or leads, ignores it from others (see raftguard).
//
// If the message is lost, or the election fails, the others time out as usual.

// successors chooses the next leader, and calls it when the disk of this one fails.
type successors struct {
	*env
	role    *role
	peers   *controlPeers
	avoided *slowMembers
	// the newest term in which this node, as its leader, told another one to take over
	timeoutNowTerm atomic.Uint64
}

// sendTimeoutNow tells another voter to take over, if this node leads. It returns at once; the work
// goes on in a goroutine for at most HeartbeatTimeout/4 and two RPCTimeouts, and Close does not
// wait for it.
func (s *successors) sendTimeoutNow() { s.sendTimeoutNowIf(func() bool { return true }) }

// sendTimeoutNowIf is sendTimeoutNow, but asks isNeeded when the successor is chosen.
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

// lastEntryTime lets followers store the last entry before their logs are compared. It was sent
// while its write failed, so perhaps only to one of them, and then only that one can win.
const lastEntryTime = 20 * time.Millisecond

func (s *successors) tellBest(instance *raftguard.Instance, term uint64, isNeeded func() bool) {
	start := time.Now()
	// after that the first follower times out by itself
	soon := s.cfg.Tuning.HeartbeatTimeout / staggerDivisor
	ctx, cancel := context.WithTimeout(s.ctx, soon)
	defer cancel()
	await.Sleep(ctx, min(soon/4, lastEntryTime))
	to, err := s.best(ctx, term)
	if !isNeeded() {
		s.timeoutNowTerm.CompareAndSwap(term, term-1) // the next slow write may need it
		s.log.Info("a log write was slow, but has ended: this node goes on leading", "term", term)
		return
	}
	if err == nil {
		err = instance.SendTimeoutNow(to)
	}
	if err != nil {
		s.log.Warn("this leader's disk is not ok, and no other node could be told to take over: they elect a new leader after --heartbeat-timeout", "term", term, "error", err)
		return
	}
	s.log.Info("this leader's disk is not ok: another node was told to take over", "term", term, "to", to, "took", time.Since(start))
}

// best asks all voters and returns the one with the longest log among those that could
// lead and are in this term. It decides by the answers that arrive within ConfirmTimeout. If a
// voter is in a later term it returns an error: this leader is deposed.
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
		p.send(controlFrame{kind: controlStatus}, func(reply controlFrame, ok bool) { answers <- answer{p.id, reply, ok} })
	}
	best, longest := "", uint64(0) // the replica with the longest log, and its last index
	for range others {
		select {
		case a := <-answers:
			if a.ok && a.reply.term > term {
				return "", newError(wire.CodeConflict, fmt.Sprintf("node %s is of a later term of shard %s: look at cluster status", kv.NodeOf(a.id), s.shardText))
			}
			couldLead := a.ok && a.reply.answer == controlYes && a.reply.term == term
			if s.avoided.has(a.id) {
				a.reply.index = 0 // the last choice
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
