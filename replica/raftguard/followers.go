package raftguard

import (
	"io"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/replica/raftstore"
)

// rateWindow is the shortest time over which the rate of a follower that lags is measured. The
// measurement covers at most twice this time.
const rateWindow = 10 * time.Second

// currentFor is how long a follower counts as current after it had all committed entries.
const currentFor = 2 * time.Second

// followers tracks how far each follower of a leader is behind, because raft does not report that.
// It is safe for concurrent use.
type followers struct {
	size *raftstore.LogSize

	mu   sync.Mutex
	term uint64 // byID describes the followers of this term
	byID map[raft.ServerID]*followerState
}

// followerState is what a leader knows about one follower.
type followerState struct {
	// index is the last entry that the follower has. Until the follower has accepted a message, it
	// is the end of the follower's log, which may differ from the leader's log.
	index      uint64
	isMatched  bool // the follower has accepted a message or a snapshot
	answeredAt time.Time
	currentAt  time.Time // the follower has the entries that were committed at this time

	snapshot  *raft.InstallSnapshotRequest // the snapshot in transit, or nil
	sentBytes int64                        // of that snapshot
	copies    int                          // snapshots that were begun since the follower was last up to date

	delivered uint64 // bytes of entries and snapshots, in total
	// The rates are measured from older. When newer is a rateWindow old, it replaces older. Both
	// are reset whenever the follower is up to date.
	older, newer reading
}

// reading has the counters from which rates are computed.
type reading struct {
	at                 time.Time
	delivered, written uint64
}

func (fs *followers) read(f *followerState, at time.Time) reading {
	return reading{at, f.delivered, fs.size.Written()}
}

// update calls change with the record of a follower, unless term is over.
func (fs *followers) update(id raft.ServerID, term uint64, change func(*followerState)) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if term > fs.term {
		fs.term, fs.byID = term, map[raft.ServerID]*followerState{}
	}
	if term < fs.term || fs.byID == nil {
		return
	}
	f, now := fs.byID[id], time.Now()
	if f == nil {
		f = new(followerState)
		f.older = fs.read(f, now)
		f.newer, fs.byID[id] = f.older, f
	}
	if now.Sub(f.newer.at) >= rateWindow {
		f.older, f.newer = f.newer, fs.read(f, now)
	}
	change(f)
}

// noteReply records a follower's reply to a message that was sent at the given time.
func (fs *followers) noteReply(
	id raft.ServerID, request *raft.AppendEntriesRequest, reply *raft.AppendEntriesResponse, sent time.Time,
) {
	fs.update(id, request.Term, func(f *followerState) {
		f.answeredAt = time.Now()
		if !reply.Success || isHeartbeat(request) {
			if !f.isMatched {
				f.index = reply.LastLog
			}
			return
		}
		f.index, f.isMatched = lastIndexOf(request), true
		for _, entry := range request.Entries {
			f.delivered += uint64(len(entry.Data)) + raftstore.EntryOverhead
		}
		if f.index >= request.LeaderCommitIndex { // the follower has what was committed at the time sent
			f.older, f.copies = fs.read(f, sent), 0
			f.newer, f.currentAt = f.older, sent
		}
	})
}

// trackSnapshot calls send, which must read the snapshot from the reader that it is given, and must
// report whether the follower has installed the snapshot.
func (fs *followers) trackSnapshot(
	id raft.ServerID, request *raft.InstallSnapshotRequest, content io.Reader, send func(io.Reader) bool,
) {
	isInstalled := send(readerFunc(func(b []byte) (int, error) {
		n, err := content.Read(b)
		fs.update(id, request.Term, func(f *followerState) {
			if f.snapshot == nil { // a copy counts only from here, because the dial may fail
				f.snapshot, f.sentBytes, f.copies = request, 0, f.copies+1
			}
			f.sentBytes, f.delivered = f.sentBytes+int64(n), f.delivered+uint64(n)
		})
		return n, err
	}))
	fs.update(id, request.Term, func(f *followerState) {
		if f.snapshot = nil; isInstalled {
			f.index, f.isMatched, f.answeredAt = request.LastLogIndex, true, time.Now()
		}
	})
}

type readerFunc func([]byte) (int, error)

func (r readerFunc) Read(b []byte) (int, error) { return r(b) }

// needsLogFrom returns the oldest entry that the leader must have to bring the follower up to date.
// That is the follower's last entry, because each message names the term of the preceding entry.
func (f *followerState) needsLogFrom() uint64 {
	if f.snapshot != nil {
		return f.snapshot.LastLogIndex
	}
	return f.index
}

// isActive reports whether the follower is receiving a snapshot, or has answered within the given
// time.
func (f *followerState) isActive(within time.Duration) bool {
	return f.snapshot != nil || time.Since(f.answeredAt) < within
}

// firstEntryForCopies returns the oldest entry that is needed by a follower that is catching up
// from a snapshot, or math.MaxUint64 if there is none. It ignores followers that have been silent
// for timeout, that need an entry before first, or that need more than mostBytes of the log.
func (fs *followers) firstEntryForCopies(term, first, mostBytes uint64, timeout time.Duration) uint64 {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	oldest := uint64(math.MaxUint64)
	for _, f := range fs.byID {
		needed := f.needsLogFrom()
		if term == fs.term && f.copies > 0 && f.isActive(timeout) && needed >= first &&
			fs.size.Since(needed) <= mostBytes {
			oldest = min(oldest, needed)
		}
	}
	return oldest
}

// progress describes the followers of term that have answered or are receiving a snapshot, sorted
// by id.
func (fs *followers) progress(term, commitIndex uint64) (all []wire.Follower) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(fs.byID)) {
		if f := fs.byID[id]; term == fs.term && (f.snapshot != nil || !f.answeredAt.IsZero()) {
			all = append(all, fs.describe(id, f, commitIndex))
		}
	}
	return all
}

func (fs *followers) describe(id raft.ServerID, f *followerState, commitIndex uint64) wire.Follower {
	d := wire.Follower{ID: string(id), Copies: f.copies}
	if from := f.needsLogFrom(); from < commitIndex {
		// LogSize is too coarse for a few small entries, and knows nothing about deleted entries.
		d.LagBytes = max(fs.size.Between(from, commitIndex), (commitIndex-from)*raftstore.EntryOverhead)
	}
	if f.snapshot != nil {
		d.SnapshotSentBytes, d.SnapshotBytes = f.sentBytes, f.snapshot.Size
		d.LagBytes += uint64(max(f.snapshot.Size-f.sentBytes, 1)) // at least 1, because it still has to be loaded
	}
	if d.LagBytes == 0 {
		return d
	}
	d.CatchingUp = time.Since(f.currentAt) > currentFor
	now := fs.read(f, time.Now())
	elapsed, delivered := now.at.Sub(f.older.at), now.delivered-f.older.delivered
	// A follower acknowledges only whole messages, so it may have received one more than delivered
	// says. A follower that lacks less than a message therefore lags by at most elapsed.
	d.LagSeconds = elapsed.Seconds() * float64(d.LagBytes) / float64(max(delivered, min(d.LagBytes, messageBytes)))
	if elapsed >= rateWindow {
		d.ReceiveRate = float64(delivered) / elapsed.Seconds()
		d.WriteRate = float64(now.written-f.older.written) / elapsed.Seconds()
	}
	return d
}

// hasAnswered reports whether a follower has answered in term, within the given time.
func (fs *followers) hasAnswered(id raft.ServerID, term uint64, within time.Duration) bool {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	f := fs.byID[id]
	return term == fs.term && f != nil && time.Since(f.answeredAt) < within
}

// retainingLog keeps the entries that follow a snapshot until its receiver has caught up (guard
// G28, endless copy). Raft would delete them after its next snapshot, and would then have to send
// that snapshot, too.
type retainingLog struct {
	raft.LogStore
	cfg       *Config
	raft      *lateRaft
	followers *followers
	hasKept   *atomic.Bool // the last DeleteRange has left entries in the log
}

// DeleteRange implements raft.LogStore. A leader deletes only the oldest entries of its log. Those
// that it keeps here are deleted after a later snapshot.
func (l retainingLog) DeleteRange(low, high uint64) error {
	needed := l.firstEntryForCopies(low)
	l.hasKept.Store(needed <= high)
	if needed == low {
		return nil
	}
	return l.LogStore.DeleteRange(low, min(high, needed-1))
}

func (l retainingLog) firstEntryForCopies(first uint64) uint64 {
	r := l.raft.Load()
	if r == nil || r.State() != raft.Leader {
		return math.MaxUint64
	}
	return l.followers.firstEntryForCopies(r.CurrentTerm(), first, l.cfg.LogBytesForCopies(), l.cfg.RPCTimeout)
}
