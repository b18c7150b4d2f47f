package controller

import (
	"context"
	"runtime"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/replica/raftguard"
	"github.com/kvorum/kvorum/wire"
)

// readPoint is the result of a ReadIndex round: at some moment after started, the leader of term
// had committed everything up to index, and nobody had been elected in a later term. The entry at
// index is of that term.
type readPoint struct {
	term, index uint64
	started     time.Time // monotonic, taken before the round began
}

// readRounds lets many readers share one ReadIndex round. A round takes no more readers before it
// reads the commit index; so its result is newer than the start of every read in it. At most limit
// rounds run at once; later readers share the next one.
type readRounds struct {
	limit int
	round func(ctx context.Context) (readPoint, *Error)
	ctx   context.Context   // ends with the controller
	note  func(readers int) // called at the start of each round, for metrics

	mu struct {
		sync.Mutex
		open      *sharedRound // takes readers; nil: nobody waits for a round to start
		gathering bool         // a runner is about to close the open round
		running   int          // how many runners there are
	}
}

// sharedRound is one round and its readers.
type sharedRound struct {
	readers int           // under mu, until the round is closed
	done    chan struct{} // closed when the result is there
	point   readPoint
	err     *Error
}

// gatherYields is how often a round waits for other goroutines that may bring more readers.
const gatherYields = 4

// wait joins a round and waits for its result, or until ctx ends.
func (b *readRounds) wait(ctx context.Context) (readPoint, *Error) {
	mine := b.join()
	select {
	case <-mine.done:
		return mine.point, mine.err
	case <-ctx.Done():
		return readPoint{}, newError(wire.CodeReadTimeout, "the read was not confirmed by a majority in time: try again")
	}
}

// waitUntimed is wait without a context, which is faster. It is for callers that can wait as long
// as two rounds take, the present one and the next: at most twice ConfirmTimeout.
func (b *readRounds) waitUntimed() (readPoint, *Error) {
	mine := b.join()
	<-mine.done
	return mine.point, mine.err
}

// join adds a reader to the round that starts next, and starts a runner unless enough of them are
// running.
func (b *readRounds) join() *sharedRound {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.mu.open == nil {
		b.mu.open = &sharedRound{done: make(chan struct{})}
		if b.mu.running < b.limit {
			b.mu.running++
			go b.run()
		}
	}
	b.mu.open.readers++
	return b.mu.open
}

// run runs rounds as long as there are readers. Each round takes at most ConfirmTimeout.
func (b *readRounds) run() {
	for r := b.closeOpenRound(); r != nil; r = b.closeOpenRound() {
		b.note(r.readers)
		r.point, r.err = b.round(b.ctx)
		close(r.done)
	}
}

// closeOpenRound closes the open round to new readers and returns it; nil ends the runner. Before
// that it lets other goroutines run, as long as they bring readers: a round costs the same messages
// for any number of readers, and under load most readers are just about to come. When nothing else
// can run this takes no time.
func (b *readRounds) closeOpenRound() *sharedRound {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.mu.open == nil || b.mu.gathering {
		b.mu.running--
		return nil
	}
	b.mu.gathering = true
	for yields, seen := 0, 0; yields < gatherYields && seen < b.mu.open.readers; yields++ {
		seen = b.mu.open.readers
		b.mu.Unlock()
		runtime.Gosched()
		b.mu.Lock()
	}
	r := b.mu.open
	b.mu.open, b.mu.gathering = nil, false
	return r
}

// readIndex finds out which index a linearizable read must wait for.
type readIndex struct {
	*env
	role                       *role
	fsm                        *fsm
	peers                      *controlPeers
	commits                    *commitPoints
	leaderReads, followerReads *readRounds
}

// await joins a ReadIndex round, on the leader its own, on a follower one that asks the leader.
// It waits until end at most; the zero time: until ctx ends.
func (ri *readIndex) await(ctx context.Context, end time.Time) (readPoint, *Error) {
	rounds := ri.followerReads
	if r := ri.guard.Raft(); r != nil && r.State() == raft.Leader {
		rounds = ri.leaderReads
		// The usual read needs no timer: the present round and the next take at most two confirm
		// timeouts. A read whose client is gone stays that long.
		if _, limited := ctx.Deadline(); !limited && !end.IsZero() && time.Until(end) >= 2*ri.cfg.Tuning.ConfirmTimeout {
			return rounds.waitUntimed()
		}
	}
	ctx, cancel := until(ctx, end)
	defer cancel()
	return rounds.wait(ctx)
}

// leaderRound is ReadIndex on the leader (Ongaro's dissertation 6.4; argument in ../README.md).
// It replaces raft's VerifyLeader (guard G2, stale leader check), which takes acknowledgements that
// were sent before the read, and counts non-voters.
func (ri *readIndex) leaderRound(ctx context.Context) (readPoint, *Error) {
	r := ri.guard.Raft()
	if r == nil {
		return readPoint{}, newError(wire.CodeNotReady, ri.cfg.notStartedDetail())
	}
	started := time.Now()
	term := r.CurrentTerm()
	if r.State() != raft.Leader {
		return readPoint{}, ri.role.misdirected()
	}
	if ri.role.readyTerm.Load() != term {
		return readPoint{}, newError(wire.CodeNoLeader, "node "+ri.cfg.Node+" has just been elected and has not applied an entry of its term yet: try again")
	}
	index := r.CommitIndex()
	if r.State() != raft.Leader || r.CurrentTerm() != term {
		// the index may be of the next leader, and its entry of another term
		return readPoint{}, ri.role.misdirected()
	}
	if err := ri.confirmTerm(ctx, r, term); err != nil {
		return readPoint{}, err
	}
	return readPoint{term: term, index: index, started: started}, nil
}

// followerRound asks the leader for a read point.
func (ri *readIndex) followerRound(ctx context.Context) (readPoint, *Error) {
	started := time.Now()
	r := ri.guard.Raft()
	if r == nil {
		return readPoint{}, newError(wire.CodeNotReady, ri.cfg.notStartedDetail())
	}
	id := raftguard.Leader(r)
	leader := string(id)
	if leader == "" {
		return readPoint{}, newError(wire.CodeNoLeader, "shard "+ri.shardText+" has no leader at the moment: try again")
	}
	if leader == ri.cfg.ID {
		return ri.leaderReads.wait(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, ri.cfg.Tuning.ConfirmTimeout)
	defer cancel()
	reply, ok := ri.peers.get(leader).call(ctx, controlFrame{kind: controlReadIndex})
	if ok && reply.answer == controlNoFollower {
		return readPoint{}, newError(wire.CodeNotReady, "node "+ri.cfg.Node+" gets no entries of shard "+ri.shardText+" from its last leader: ask another node")
	}
	if !ok || reply.answer != controlYes {
		return readPoint{}, newError(wire.CodeNoLeader, "the leader of shard "+ri.shardText+" ("+leader+") did not confirm the read: try again")
	}
	point := readPoint{term: reply.term, index: reply.index, started: started}
	if ri.fsm.view().Index() < point.index {
		ri.commits.learn(commitPoint{leader: leader, term: point.term, index: point.index})
	}
	return point, nil
}
