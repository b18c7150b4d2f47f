package backup

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/archive"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// fakeShard has one key, whose value is its log index.
type fakeShard struct {
	kv.Replica
	kv.ReplicaAdmin
	key     string
	summary kv.ShardSummary
	holds   map[string]bool

	opened, closed int // dumps
	beforeDump     func()
	afterDump      func()
	prepare        func() error
}

func (s *fakeShard) Dump(context.Context, bool) (kv.Rows, kv.DumpHeader, error) {
	s.opened++
	s.beforeDump()
	defer s.afterDump()
	index := s.summary.Index
	rows := &oneRow{wire.Entry{Key: []byte(s.key), Value: fmt.Append(nil, index), Revision: index}, &s.closed}
	return rows, kv.DumpHeader{Index: index, Buckets: s.summary.Buckets, Keys: 1, HighestRevision: index}, nil
}

func (s *fakeShard) Summary(context.Context) (kv.ShardSummary, error)     { return s.summary, nil }
func (s *fakeShard) PrepareRestore(context.Context, store.Revision) error { return s.prepare() }

func (s *fakeShard) HoldWrites(_ context.Context, hold kv.Hold) error {
	s.holds[hold.ID] = true
	return nil
}

func (s *fakeShard) ReleaseWrites(_ context.Context, id string) error {
	delete(s.holds, id)
	return nil
}

type oneRow struct {
	row    wire.Entry
	closed *int
}

func (r *oneRow) Close() { *r.closed++ }
func (r *oneRow) Next() (row wire.Entry, more bool, _ error) {
	row, r.row = r.row, row
	return row, row.Key != nil, nil
}

// twoShards is Shards and Directory. Shard 1 has the slots 0 and 1.
type twoShards [2]*fakeShard

func newCoordinator() (c *Coordinator, zero, one *fakeShard) {
	shard := func(key string, slots store.BucketSet) *fakeShard {
		return &fakeShard{key: key, summary: kv.ShardSummary{Index: 1, Buckets: slots}, holds: map[string]bool{},
			beforeDump: func() {}, afterDump: func() {}, prepare: func() error { return nil }}
	}
	s := twoShards{shard("a", store.AllBuckets().Without(store.WholeSlots(0, 1))), shard("b", store.WholeSlots(0, 1))}
	return &Coordinator{Shards: s, Directory: s, RequestTimeout: time.Minute, ReadAttempt: time.Minute}, s[0], s[1]
}

func (s twoShards) Refresh() {}
func (s twoShards) Routing() *kv.Routing {
	return &kv.Routing{Table: wire.Table{Cluster: "fake", Slots: (&[store.SlotCount]wire.Shard{1, 1})[:]}}
}

func (s twoShards) Read(ctx context.Context, shard wire.Shard, try kv.Attempt) error {
	return try(ctx, kv.Target{Replica: s[shard], Admin: s[shard]})
}

func (s twoShards) Write(ctx context.Context, shard wire.Shard, try kv.Attempt) error {
	return s.Read(ctx, shard, try)
}

func (s twoShards) WhileSplitting(_ context.Context, try func([]wire.Shard) (bool, error)) error {
	if fits, err := try([]wire.Shard{0, 1}); fits || err != nil {
		return err
	}
	return wire.Errorf(wire.CodeNotReady, "a shard is splitting")
}

// TestBackupIsOfOneMoment: a client writes to shard 1 after its view was opened, and then to shard
// 0 before its view is opened. The two views show the second write without the first, as it never
// was. So they are opened again.
func TestBackupIsOfOneMoment(t *testing.T) { synctest.Test(t, testBackupIsOfOneMoment) }

func testBackupIsOfOneMoment(t *testing.T) {
	c, zero, one := newCoordinator()
	opened := make(chan struct{}) // the race detector does not always see the order that Wait gives
	one.afterDump = sync.OnceFunc(func() { close(opened) })
	zero.beforeDump = sync.OnceFunc(func() {
		<-opened
		synctest.Wait() // for all calls to shard 1
		one.summary.Index++
		zero.summary.Index++
	})
	taken, err := c.Open(t.Context(), false)
	if err != nil || len(zero.holds)+len(one.holds) > 0 {
		t.Fatalf("%v; writes that are still held: %v %v", err, zero.holds, one.holds)
	}
	defer taken.Close()
	var text bytes.Buffer
	if err := taken.WriteArchive(&text, true); err != nil {
		t.Fatal(err)
	}
	r, err := archive.NewReader(&text)
	if err != nil {
		t.Fatal(err)
	}
	a, _ := r.Next()
	b, _ := r.Next()
	if _, err := r.Next(); err != io.EOF || string(a.Value) != "2" || string(b.Value) != "2" ||
		r.Header.HighestRevision != 2 || r.Header.Cluster != "fake" {
		t.Errorf("a=%s, b=%s, then %v; %+v", a.Value, b.Value, err, r.Header)
	}
}

// TestBackupGivesUp: something is written at each attempt.
func TestBackupGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _, one := newCoordinator()
		one.afterDump = func() { one.summary.Index++ }
		_, err := c.Open(t.Context(), false)
		if err == nil || wire.AsError(err).Code != wire.CodeBackupDisturbed || one.opened < 3 ||
			one.closed != one.opened {
			t.Errorf("%v after %d dumps, of which %d were closed", err, one.opened, one.closed)
		}
	})
}

// A shard that has just split has given slots to one that the slot table does not list yet.
func TestRestoreIsNotReadyWithoutAllSlots(t *testing.T) {
	c, _, one := newCoordinator()
	if err := c.PrepareRestore(t.Context(), 1000); err != nil {
		t.Fatal("without a split:", err)
	}
	one.prepare = func() error {
		one.summary.Buckets = store.WholeSlots(0)
		return nil
	}
	for _, want := range []wire.Outcome{wire.Unknown, wire.NotApplied} { // it splits meanwhile; before
		if err := c.PrepareRestore(t.Context(), 1000); err == nil || wire.AsError(err).Outcome() != want {
			t.Errorf("%v, want the outcome %s", err, want)
		}
	}
}

// Shard 0 has a lock when it is asked, and none when it is prepared. Shard 1 refuses. With the
// revision 1000, shard 0 was prepared before.
func TestRefusedRestoreIsUnknownIfAShardWasPrepared(t *testing.T) {
	for revision, want := range map[store.Revision]wire.Outcome{5: wire.Unknown, 1000: wire.NotApplied} {
		c, zero, one := newCoordinator()
		zero.summary.InUse, zero.summary.HighestRevision, one.summary.InUse = true, revision, true
		one.prepare = func() error { return wire.Errorf(wire.CodeConflict, "shard 1 is not empty") }
		err := c.PrepareRestore(t.Context(), 1000)
		if err == nil || wire.AsError(err).Outcome() != want || !strings.Contains(err.Error(), "shard 1 is not empty") {
			t.Errorf("at revision %d: %v, want the outcome %s", revision, err, want)
		}
	}
}
