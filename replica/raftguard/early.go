package raftguard

import (
	"math"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/await"
)

const (
	// maxPendingBytes limits the size of the pending entries. Once it is reached, StoreLogs waits
	// for the disk.
	maxPendingBytes = 2 << 20
	// entryOverheadBytes is roughly the memory of an entry besides its data.
	entryOverheadBytes = 256
	// allEntries is an index beyond the end of any log, so sync(allEntries) syncs every pending
	// entry.
	allEntries = math.MaxUint64
)

// earlyLog lets a leader replicate entries while it writes them: StoreLogs returns early, and the
// entries are pending until they are synced. EARLY.md has the rules R1 to R6 that make this safe.
type earlyLog struct {
	raft.LogStore
	raft     *lateRaft
	appended *await.Broadcast // fires when the log has new entries, pending or not
	due      await.Signal     // tells run that there are entries to write

	mu struct {
		sync.Mutex
		pending   []*raft.Log // entries that are not synced yet; they follow the last entry of LogStore
		isWriting bool
		isClosed  bool
	}
	written sync.Cond // signals that a write has finished; its lock is mu
}

func newEarlyLog(stored raft.LogStore, started *lateRaft, appended *await.Broadcast) *earlyLog {
	l := &earlyLog{LogStore: stored, raft: started, appended: appended, due: await.NewSignal()}
	l.written.L = &l.mu
	return l
}

// run writes pending entries until stop is closed. After it returns, no write is in progress and no
// write will begin, so the log can be closed or handed to another raft instance (rule R4).
func (l *earlyLog) run(stop <-chan struct{}) {
	for {
		select {
		case <-l.due:
			// after an error, the next caller that needs the entries retries the write and gets the
			// error
			_ = l.sync(allEntries)
		case <-stop:
			l.close()
			return
		}
	}
}

func (l *earlyLog) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.isClosed = true
	for l.mu.isWriting {
		l.written.Wait()
	}
}

// StoreLog implements raft.LogStore.
func (l *earlyLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore. Only raft's main loop calls it, so neither the replica's role
// nor the members can change during the call.
func (l *earlyLog) StoreLogs(entries []*raft.Log) error {
	defer l.appended.Fire()
	if l.mayReturnEarly(entries) && l.addPending(entries) {
		l.due.Send()
		return nil
	}
	if err := l.sync(allEntries); err != nil {
		return err
	}
	return l.LogStore.StoreLogs(entries)
}

// mayReturnEarly reports whether StoreLogs may return before the entries are synced. That is safe
// only if they cannot be committed without a follower's reply, which holdReply can delay (rule R1).
func (l *earlyLog) mayReturnEarly(entries []*raft.Log) bool {
	r := l.raft.Load()
	if r == nil || r.State() != raft.Leader {
		return false
	}
	if slices.ContainsFunc(entries, func(e *raft.Log) bool { return e.Type != raft.LogCommand }) {
		return false
	}
	return len(Voters(r.GetConfiguration().Configuration().Servers)) > 1
}

// addPending appends entries to the pending entries. It returns false, and adds nothing, if
// maxPendingBytes is already reached.
func (l *earlyLog) addPending(entries []*raft.Log) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	size := 0
	for _, entry := range l.mu.pending {
		size += len(entry.Data) + entryOverheadBytes
	}
	if size >= maxPendingBytes {
		return false
	}
	l.mu.pending = append(l.mu.pending, entries...)
	return true
}

// sync waits until all pending entries up to index are on disk. It writes them itself unless
// another goroutine is already writing.
func (l *earlyLog) sync(index uint64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.mu.pending) > 0 && l.mu.pending[0].Index <= index {
		if l.mu.isClosed {
			return raft.ErrRaftShutdown
		}
		if l.mu.isWriting {
			l.written.Wait()
		} else if err := l.writePending(); err != nil {
			return err
		}
	}
	return nil
}

// writePending writes all pending entries. The caller holds mu, which is released during the write.
// After an error the entries stay pending, because raft already considers them part of its log
// (rule R5).
func (l *earlyLog) writePending() error {
	entries := slices.Clone(l.mu.pending)
	l.mu.isWriting = true
	l.mu.Unlock()
	err := l.LogStore.StoreLogs(entries)
	l.mu.Lock()
	l.mu.isWriting = false
	if err == nil {
		l.mu.pending = slices.Delete(l.mu.pending, 0, len(entries))
	}
	l.written.Broadcast()
	return err
}

// holdReply delays a follower's successful reply until the acknowledged entries are also synced on
// this leader (rule R2). If they cannot be written, it replaces the reply with one from a higher
// term, which makes the leader step down (rule R5). Raft does not adopt the term of that reply.
func (l *earlyLog) holdReply(request *raft.AppendEntriesRequest, reply *raft.AppendEntriesResponse) {
	if reply.Success && l.sync(lastIndexOf(request)) != nil {
		*reply = raft.AppendEntriesResponse{Term: request.Term + 1}
	}
}

// refuseUnsynced handles a message from another leader. Raft acknowledges entries that it finds in
// its log without storing them again, so the pending entries that the message covers must be synced
// first (rule R3). If that fails, refuseUnsynced refuses the message and returns true. Entries that
// become pending after this call do not matter, because they are newer than the message and cannot
// be part of it.
func (l *earlyLog) refuseUnsynced(rpc raft.RPC) bool {
	var err error
	switch request := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		if err = l.sync(lastIndexOf(request)); err != nil {
			rpc.Respond(nil, err)
		}
	case *raft.InstallSnapshotRequest:
		if err = l.sync(request.LastLogIndex); err != nil {
			answerUnread(rpc, nil, err)
		}
	}
	return err != nil
}

// lastIndexOf returns the index up to which a follower's log matches the leader's log once the
// follower has accepted the message.
func lastIndexOf(request *raft.AppendEntriesRequest) uint64 {
	return request.PrevLogEntry + uint64(len(request.Entries))
}

// DeleteRange implements raft.LogStore. It first syncs the range and the entry after it (rule R4).
// If that entry were still pending, the range would reach the end of the stored log, and the store
// would mistake a compaction for a truncation.
func (l *earlyLog) DeleteRange(low, high uint64) error {
	if err := l.sync(high + 1); err != nil {
		return err
	}
	return l.LogStore.DeleteRange(low, high)
}

// GetLog implements raft.LogStore.
func (l *earlyLog) GetLog(index uint64, out *raft.Log) error {
	l.mu.Lock()
	if p := l.mu.pending; len(p) > 0 && p[0].Index <= index && index <= p[len(p)-1].Index {
		*out = *p[index-p[0].Index]
		l.mu.Unlock()
		return nil
	}
	l.mu.Unlock()
	return l.LogStore.GetLog(index, out)
}

// LastIndex implements raft.LogStore.
func (l *earlyLog) LastIndex() (uint64, error) {
	if last := l.lastPending(); last != 0 {
		return last, nil
	}
	return l.LogStore.LastIndex()
}

// lastPending is the index of the last pending entry; 0 if there is none.
func (l *earlyLog) lastPending() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.mu.pending) == 0 {
		return 0
	}
	return l.mu.pending[len(l.mu.pending)-1].Index
}
