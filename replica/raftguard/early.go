package raftguard

import (
	"math"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/await"
)

const (
	// maxPendingBytes is how much may be pending before the next write waits for the disk.
	maxPendingBytes = 2 << 20
	// entryOverheadBytes is roughly the memory of an entry besides its data.
	entryOverheadBytes = 256
	// allEntries is an index after the end of each log.
	allEntries = math.MaxUint64
)

// earlyLog lets a leader replicate entries while it writes them: StoreLogs returns early, and the
// entries are pending until they are synced. EARLY.md has the rules R1 to R6 that make this safe.
type earlyLog struct {
	raft.LogStore
	raft     *lateRaft
	appended *await.Broadcast // fires when the log has new entries, pending or not
	due      await.Signal     // run has entries to write

	mu struct {
		sync.Mutex
		pending   []*raft.Log // they follow the last entry of LogStore
		isWriting bool
		isClosed  bool
	}
	written sync.Cond // with mu: a write has ended
}

func newEarlyLog(stored raft.LogStore, started *lateRaft, appended *await.Broadcast) *earlyLog {
	l := &earlyLog{LogStore: stored, raft: started, appended: appended, due: await.NewSignal()}
	l.written.L = &l.mu
	return l
}

// run writes pending entries until stop is closed. When it returns, no write is under way and none
// will begin: the log may be closed, or get another raft instance (R4).
func (l *earlyLog) run(stop <-chan struct{}) {
	for {
		select {
		case <-l.due:
			_ = l.sync(allEntries) // whoever needs the entries tries again, and gets the error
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

// StoreLogs implements raft.LogStore. Only raft's main loop calls it, so role and members do not
// change meanwhile.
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

// mayReturnEarly reports whether the entries cannot be committed without a follower's reply (R1).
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

// addPending reports false if too much is pending already.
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

// sync returns nil when no entry up to index is pending. It writes them itself if nobody else does.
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

// writePending releases mu, which the caller holds, while it writes. After an error the entries
// stay pending, because raft takes them for a part of its log (R5).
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

// holdReply returns when raft may see a follower's reply (R2). If the entries cannot be written, it
// changes the reply so that the leader steps down (R5). Raft does not take over that reply's term.
func (l *earlyLog) holdReply(request *raft.AppendEntriesRequest, reply *raft.AppendEntriesResponse) {
	if reply.Success && l.sync(lastIndexOf(request)) != nil {
		*reply = raft.AppendEntriesResponse{Term: request.Term + 1}
	}
}

// refuseUnsynced syncs the pending entries that a reply to another leader could acknowledge, or
// refuses its message (R3). Raft does not store entries that it finds in its log. Entries that
// become pending after this call are newer than the message, so it does not have them.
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

// lastIndexOf is the index up to which a follower that accepts the message has the leader's log.
func lastIndexOf(request *raft.AppendEntriesRequest) uint64 {
	return request.PrevLogEntry + uint64(len(request.Entries))
}

// DeleteRange implements raft.LogStore. It also syncs the entry after the range: without it the
// store would take a compaction for a deletion of its end (R4).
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
