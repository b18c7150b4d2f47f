package journal

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"sync"
	"syscall"

	"github.com/hashicorp/raft"
)

type tester interface {
	Helper()
	Fatalf(string, ...any)
}

func must(t tester, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%v", err)
	}
}

// fault is what becomes of a write. All but the first return an error.
type fault int

const (
	succeeds fault = iota
	isLost
	isDurable
	isOnlyCached
	isOnlyOnDisk
	isTorn
	losesFirstHalf
)

// part returns the part of a write that takes place, with its offset.
func (f fault) part(b []byte, offset int64) ([]byte, int64) {
	if f == isTorn {
		return b[:512], offset
	}
	if f == losesFirstHalf {
		return b[len(b)/2:], offset + int64(len(b)/2)
	}
	return b, offset
}

const logCount = 3

// testNode is a journal with several logs, on a disk in memory. It implements File.
type testNode struct {
	t        tester
	journal  *Journal
	logs     [logCount]*Log // nil: closed
	archives [logCount]*testArchive

	mu              sync.Mutex
	cached, durable []byte
	faults          []fault // of the next writes
	crashesAtEnd    bool    // no write takes place after the last of the faults
	hasCrashed      bool
	beforeIO        func() // may be nil

	// If triesPowerLoss is set, each write to the journal first checks that the journal could be
	// loaded if the power failed during that write. powerLossErr is the first such error.
	triesPowerLoss bool
	powerLossErr   error
}

func newTestNode(t tester) *testNode {
	var file bytes.Buffer
	must(t, Format(&file, MinBytes))
	n := &testNode{t: t, cached: file.Bytes(), durable: bytes.Clone(file.Bytes())}
	for i := range n.archives {
		n.archives[i] = &testArchive{disk: n, entries: map[uint64]*raft.Log{}}
	}
	must(t, n.start())
	return n
}

func (n *testNode) start() (err error) {
	n.hasCrashed, n.crashesAtEnd, n.faults = false, false, nil
	n.journal, err = Load(n, func(id uint64, use func(Archive) error) error { return use(n.archives[id]) })
	if err != nil {
		return err
	}
	for i := range n.logs {
		n.open(i)
	}
	return n.journal.Start()
}

func (n *testNode) open(i int) {
	var err error
	n.logs[i], err = n.journal.Open(uint64(i), func() (Archive, error) { return n.archives[i], nil })
	must(n.t, err)
}

func (n *testNode) crash(losesPower bool) {
	n.locked(func() { n.hasCrashed = true })
	_ = n.journal.Close(false)
	if losesPower {
		n.cached = bytes.Clone(n.durable)
	}
}

func (n *testNode) locked(do func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	do()
}

func (n *testNode) write(do func(fault)) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	f := succeeds
	if n.hasCrashed {
		f = isLost
	} else if len(n.faults) > 0 {
		f, n.faults = n.faults[0], n.faults[1:]
		n.hasCrashed = n.crashesAtEnd && len(n.faults) == 0
	}
	if f != isLost {
		do(f)
	}
	if f != succeeds {
		return syscall.EIO
	}
	return nil
}

func (n *testNode) WriteAt(b []byte, offset int64) (int, error) {
	if n.beforeIO != nil {
		n.beforeIO()
	}
	return len(b), n.write(func(f fault) {
		if n.triesPowerLoss && n.powerLossErr == nil {
			n.powerLossErr = n.tryPowerLoss(b, offset)
		}
		b, offset := f.part(b, offset)
		if f != isOnlyOnDisk {
			copy(n.cached[offset:], b)
		}
		if f != isOnlyCached {
			copy(n.durable[offset:], b)
		}
	})
}

// tryPowerLoss loads copies of the durable file in which only a part of a write has taken place.
// The caller holds mu.
func (n *testNode) tryPowerLoss(b []byte, offset int64) error {
	for _, f := range []fault{isTorn, losesFirstHalf} {
		file := &testNode{cached: bytes.Clone(n.durable)}
		written, at := f.part(b, offset)
		copy(file.cached[at:], written)
		if _, err := Load(file, nil); err != nil {
			return fmt.Errorf("if the power fails after %d of %d bytes were written at offset %d, the journal %w",
				len(written), len(b), at, err)
		}
	}
	return nil
}

func (n *testNode) ReadAt(b []byte, offset int64) (count int, err error) {
	if n.beforeIO != nil {
		n.beforeIO()
	}
	n.locked(func() { count, err = bytes.NewReader(n.cached).ReadAt(b, offset) })
	return count, err
}

func (n *testNode) Close() error { return nil }

type testArchive struct {
	disk    *testNode
	entries map[uint64]*raft.Log
	isFull  bool // all writes to this archive fail
}

func (a *testArchive) write(do func()) error {
	var isFull bool
	if a.disk.locked(func() { isFull = a.isFull }); isFull {
		return syscall.ENOSPC
	}
	return a.disk.write(func(fault) { do() })
}

func (a *testArchive) Settle() error               { return nil }
func (a *testArchive) StoreLog(e *raft.Log) error  { return a.StoreLogs([]*raft.Log{e}) }
func (a *testArchive) FirstIndex() (uint64, error) { return a.edge(slices.Min), nil }
func (a *testArchive) LastIndex() (uint64, error)  { return a.edge(slices.Max), nil }

func (a *testArchive) edge(of func([]uint64) uint64) (index uint64) {
	a.disk.locked(func() {
		if len(a.entries) > 0 {
			index = of(slices.Collect(maps.Keys(a.entries)))
		}
	})
	return index
}

func (a *testArchive) StoreLogs(entries []*raft.Log) error {
	return a.write(func() {
		for _, e := range entries {
			a.entries[e.Index] = e
		}
	})
}

func (a *testArchive) DeleteRange(low, high uint64) error {
	return a.write(func() {
		maps.DeleteFunc(a.entries, func(index uint64, _ *raft.Log) bool { return low <= index && index <= high })
	})
}

func (a *testArchive) GetLog(index uint64, out *raft.Log) error {
	var e *raft.Log
	if a.disk.locked(func() { e = a.entries[index] }); e == nil {
		return raft.ErrLogNotFound
	}
	*out = *e
	return nil
}

func newEntries(first, term uint64, count, size int) (entries []*raft.Log) {
	for i := range uint64(count) {
		entries = append(entries, &raft.Log{
			Index: first + i,
			Term:  term,
			Data:  bytes.Repeat([]byte{byte(term) | 128}, size),
		})
	}
	return entries
}

// termsOf reads a whole log, and returns its terms by index.
func termsOf(t tester, log raft.LogStore) map[uint64]uint64 {
	t.Helper()
	s, err := spanOf(log)
	must(t, err)
	terms := map[uint64]uint64{}
	for index := s.first; s.has(index); index++ {
		var e raft.Log
		err := log.GetLog(index, &e)
		if err != nil || e.Index != index || bytes.Count(e.Data, []byte{byte(e.Term) | 128}) != len(e.Data) {
			t.Fatalf("entry %d of %v is wrong (%v)", index, s, err)
		}
		terms[index] = e.Term
	}
	return terms
}
