package controller

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/replica/internal/highwater"
	"github.com/kvorum/kvorum/replica/raftguard"
	"github.com/kvorum/kvorum/replica/raftstore"
	"github.com/kvorum/kvorum/store"
)

// entryID identifies a log entry.
type entryID struct{ index, term uint64 }

// committedEntry is an entry that some replica has applied.
type committedEntry struct {
	entryID
	data   []byte
	writes []writeRequest
	// at and clock say when the first replica began to apply the entry.
	at    time.Time
	clock int64
}

// commitRecord collects what all replicas store and apply. It checks that an entry is on a majority
// of the disks before it is applied, and that all replicas apply the same entries with the same
// effect.
type commitRecord struct {
	scenario   shardScenario
	violations *firstViolation
	seen       *eventCounts
	clock      atomic.Int64 // a logical clock, which orders calls, replies and commits
	// largestWrite is the most bytes that any replica has written to its log at once.
	largestWrite highwater.Mark

	mu            sync.Mutex
	entries       []committedEntry     // sorted by index; the state machine does not get Raft's no-op entries
	storedBy      map[entryID][]string // the replicas that have synced an entry at some time
	digests       map[uint64]store.Digest
	configuration store.Configuration
	everMembers   []string
}

func newCommitRecord(scenario shardScenario, violations *firstViolation, seen *eventCounts) *commitRecord {
	return &commitRecord{
		scenario: scenario, violations: violations, seen: seen,
		entries: []committedEntry{{}}, storedBy: map[entryID][]string{}, digests: map[uint64]store.Digest{},
	}
}

// highestIndex is the highest index that any replica has applied.
func (r *commitRecord) highestIndex() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.entries[len(r.entries)-1].index
}

func (r *commitRecord) highestIndexBefore(at time.Time) uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.entries[sort.Search(len(r.entries), func(i int) bool { return !r.entries[i].at.Before(at) })-1].index
}

// entryUpTo returns the last entry whose index is at most index. The caller holds mu, unless the
// shard is closed.
func (r *commitRecord) entryUpTo(index uint64) committedEntry {
	return r.entries[sort.Search(len(r.entries), func(i int) bool { return r.entries[i].index > index })-1]
}

// bytesBetween is the size of the entries after one index, up to another index.
func (r *commitRecord) bytesBetween(after, upTo uint64) (size uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range r.entries {
		if after < e.index && e.index <= upTo {
			size += uint64(len(e.data))
		}
	}
	return size
}

// members returns the newest committed configuration.
func (r *commitRecord) members() store.Configuration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.configuration
}

func (r *commitRecord) hasBeenMember(id string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Contains(r.everMembers, id)
}

func (r *commitRecord) noteStored(replica string, logs []*raft.Log) {
	r.mu.Lock()
	defer r.mu.Unlock()
	size := uint64(0)
	for _, l := range logs {
		size += uint64(len(l.Data))
		r.largestWrite.Raise(size)
		if id := (entryID{l.Index, l.Term}); !slices.Contains(r.storedBy[id], replica) {
			r.storedBy[id] = append(r.storedBy[id], replica)
		}
	}
}

func (r *commitRecord) noteApplied(replica string, l *raft.Log) {
	r.mu.Lock()
	defer r.mu.Unlock()
	id, last := entryID{l.Index, l.Term}, r.entries[len(r.entries)-1]
	if l.Index <= last.index {
		if first := r.entryUpTo(l.Index); first.entryID != id || !bytes.Equal(first.data, l.Data) {
			r.violations.report("%s applies the entry %+v, but another replica has applied %+v, or other data",
				replica, id, first.entryID)
		}
		return
	}
	// The first entry is stored by the bootstrap, before the log is watched.
	if least := r.scenario.Voters/2 + 1; len(r.storedBy[id]) < least && l.Index > 1 {
		r.violations.report("%s applies the entry %+v, which only %v have synced; a majority needs at least %d",
			replica, id, r.storedBy[id], least)
	}
	entry := committedEntry{entryID: id, data: bytes.Clone(l.Data), at: time.Now(), clock: r.clock.Add(1)}
	if l.Type == raft.LogConfiguration {
		r.noteMembers(l)
	} else {
		entry.writes = r.decodeWrites(l)
	}
	r.seen.addIf(l.Term > last.term, eventTerm)
	r.entries = append(r.entries, entry)
}

func (r *commitRecord) noteMembers(l *raft.Log) {
	servers := raft.DecodeConfiguration(l.Data).Servers
	r.configuration = store.Configuration{
		Index: l.Index, Voters: raftguard.Voters(servers), Learners: raftguard.WithSuffrage(servers, raft.Nonvoter),
	}
	r.everMembers = slices.Concat(r.everMembers, r.configuration.Voters, r.configuration.Learners)
	r.seen.addIf(len(r.configuration.Voters) > r.scenario.Voters, eventMembers)
}

func (r *commitRecord) decodeWrites(l *raft.Log) (writes []writeRequest) {
	entry, err := store.DecodeEntry(l.Data)
	if err != nil {
		r.violations.report("entry %d is damaged: %v", l.Index, err)
	}
	size := 0
	for _, c := range entry.Commands {
		if c.Kind == store.CommandPut || c.Kind == store.CommandDelete || c.Kind == store.CommandIncrement {
			writes, size = append(writes, requestOf(c)), size+c.EncodedSize()
		}
	}
	r.checkBatch(l.Index, len(writes), size)
	return writes
}

func (r *commitRecord) noteView(replica string, view *store.View) {
	r.mu.Lock()
	defer r.mu.Unlock()
	digest := view.Digest()
	if first, isKnown := r.digests[view.Index()]; isKnown && digest != first {
		r.violations.report("at index %d, %s has the digest %v, but another replica had %v",
			view.Index(), replica, digest, first)
	}
	r.digests[view.Index()] = digest
}

// watchedFSM tells a commitRecord what a replica applies.
type watchedFSM struct {
	*fsm
	commits *commitRecord
}

func (f *watchedFSM) ApplyBatch(logs []*raft.Log) []any {
	for _, l := range logs {
		f.commits.noteApplied(f.cfg.ID, l)
	}
	defer f.noteViewAfter(f.view())
	return f.fsm.ApplyBatch(logs)
}

func (f *watchedFSM) Restore(content io.ReadCloser) error {
	f.commits.seen.add(eventRestore)
	defer f.noteViewAfter(f.view())
	return f.fsm.Restore(content)
}

func (f *watchedFSM) noteViewAfter(before *store.View) {
	if f.view().Index() < before.Index() {
		f.commits.violations.report("%s went back from index %d to %d", f.cfg.ID, before.Index(), f.view().Index())
	}
	f.commits.noteView(f.cfg.ID, f.view())
}

// watchedLog records what a replica has synced to its log.
type watchedLog struct {
	raft.LogStore
	shard   *randomShard
	process *nodeProcess
	// turn holds a value during each write. Without it, a second write would wait for the first
	// write on a mutex of raftstore.Log, which would stop virtual time.
	turn   chan struct{}
	hasLed bool // is guarded by turn

	mu           sync.Mutex
	last         entryID   // an entry that must survive a crash, and usually the last; zero if none is known
	writingSince time.Time // zero if no write is in progress
}

func (s *randomShard) watchLog(p *nodeProcess) *watchedLog {
	return &watchedLog{LogStore: p.raftConfig.Log, shard: s, process: p, turn: make(chan struct{}, 1)}
}

// noteFoundEntries is called when the process starts. The log may have entries whose write had not
// succeeded. They count as synced from now on, because the replica may acknowledge them.
func (l *watchedLog) noteFoundEntries() error {
	first, err := l.FirstIndex()
	if err != nil || first == 0 {
		return err
	}
	last := l.process.stores.Log.Stored()
	for index := max(first, min(last, l.shard.commits.highestIndex())); index <= last; index++ {
		var entry raft.Log
		if err := l.GetLog(index, &entry); err != nil {
			return err
		}
		l.shard.commits.noteStored(l.process.ID(), []*raft.Log{&entry})
		l.last = entryID{entry.Index, entry.Term}
	}
	return nil
}

// beginWrite waits for the turn of a write. mayRemove says whether the write may remove an entry.
func (l *watchedLog) beginWrite(mayRemove func(index uint64) bool) {
	l.turn <- struct{}{}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.writingSince = time.Now()
	if mayRemove(l.last.index) {
		l.last = entryID{}
	}
}

func (l *watchedLog) endWrite() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.writingSince = time.Time{}
	<-l.turn
}

func (l *watchedLog) StoreLogs(logs []*raft.Log) error {
	l.beginWrite(func(index uint64) bool { return index+1 != logs[0].Index })
	defer l.endWrite()
	l.checkMessage(logs)
	cached := l.process.stores.Log.CachedBytes()
	if err := l.LogStore.StoreLogs(logs); err != nil {
		return err
	}
	l.checkCache(cached, logs)
	l.shard.commits.noteStored(l.process.ID(), logs)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.last = entryID{logs[len(logs)-1].Index, logs[len(logs)-1].Term}
	return nil
}

func (l *watchedLog) DeleteRange(low, high uint64) error {
	l.beginWrite(func(index uint64) bool { return low <= index && index <= high })
	defer l.endWrite()
	return l.LogStore.DeleteRange(low, high)
}

// durableState is what a replica must still have after a crash, because other replicas rely on it.
type durableState struct {
	last entryID
	term uint64
}

func (p *nodeProcess) durableState() durableState {
	p.watched.mu.Lock()
	defer p.watched.mu.Unlock()
	state := durableState{last: p.watched.last}
	if r := p.raft(); r != nil {
		state.term = r.CurrentTerm()
	}
	return state
}

func (d durableState) checkKept(stores *raftstore.Store) error {
	// The error only says that no term is stored.
	if term, _ := stores.Votes.GetUint64([]byte("CurrentTerm")); term < d.term {
		return fmt.Errorf("its term has gone back from %d to %d", d.term, term)
	}
	if d.last.index == 0 {
		return nil
	}
	var entry raft.Log
	if err := stores.Log.GetLog(d.last.index, &entry); err != nil || entry.Term != d.last.term {
		return fmt.Errorf("it had synced the entry %+v, but now finds term %d there (%v)", d.last, entry.Term, err)
	}
	return nil
}
