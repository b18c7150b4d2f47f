package shardrouter_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/archive"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/shardrouter"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// fakeShard has one key. Each write adds one to its value, and to the log index.
type fakeShard struct {
	node *fakeNode
	key  string

	mu     sync.Mutex
	writes uint64
	opened int         // views
	before func(n int) // called when the n-th view is about to be opened
	after  func(n int) // and when it was
	holds  map[string]bool
}

func newFakeShard(t *testing.T, shard uint32, key string) *fakeShard {
	s := &fakeShard{node: newFakeNode(t, fmt.Sprintf("s%dn0", shard), shard), key: key, holds: map[string]bool{}, before: func(int) {}, after: func(int) {}}
	s.node.other = map[string]http.HandlerFunc{replica.PathBackup: s.serveBackup, replica.PathIndex: s.serveIndex,
		replica.PathHoldWrites: s.serveHold, replica.PathReleaseWrites: s.serveHold}
	return s
}

func (s *fakeShard) write() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.writes++
}

func (s *fakeShard) serveBackup(w http.ResponseWriter, _ *http.Request) {
	s.mu.Lock()
	s.opened++
	n := s.opened
	s.mu.Unlock()
	s.before(n)
	s.mu.Lock()
	writes := s.writes
	s.mu.Unlock()
	s.after(n)
	encoder := json.NewEncoder(w)
	_ = encoder.Encode(replica.ShardState{Index: 10 + writes, Keys: 1, HighestRevision: writes})
	_ = encoder.Encode(wire.Entry{Key: []byte(s.key), Value: fmt.Append(nil, writes), Revision: writes})
	_ = encoder.Encode(wire.End{Complete: true, Count: 1})
}

func (s *fakeShard) serveIndex(w http.ResponseWriter, _ *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	_ = json.NewEncoder(w).Encode(replica.IndexReply{Index: 10 + s.writes})
}

func (s *fakeShard) serveHold(w http.ResponseWriter, r *http.Request) {
	var hold replica.HoldRequest
	_ = json.NewDecoder(r.Body).Decode(&hold)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.holds[hold.ID] = r.URL.Path == replica.PathHoldWrites; !s.holds[hold.ID] {
		delete(s.holds, hold.ID)
	}
	_ = json.NewEncoder(w).Encode(hold)
}

// runFakeShards runs a router of two shards, with the keys "b" and "a".
func runFakeShards(t *testing.T) (zero, one *fakeShard, base string) {
	zero, one = newFakeShard(t, 0, "b"), newFakeShard(t, 1, "a")
	zero.write()
	one.write()
	table := fakeTable(4, half, map[uint32][]wire.Member{0: {member(zero.node)}, 1: {member(one.node)}})
	for _, s := range []*fakeShard{zero, one} {
		s.node.set(func() { s.node.role, s.node.key, s.node.table = "leader", s.node.accept, table })
	}
	base = runRouter(t, shardrouter.Config{Seeds: []string{zero.node.address}, LeaderWait: 5 * time.Second})
	eventually(t, "the table is known", func() error {
		if r, err := writeThrough(t, base, "/v1/kv/a"); err != nil || r.status != http.StatusOK {
			return fmt.Errorf("%d %v", r.status, err)
		}
		return nil
	})
	return zero, one, base
}

func readArchive(t *testing.T, text []byte) (values map[string]string, header archive.Header) {
	t.Helper()
	r, err := archive.NewReader(bytes.NewReader(text))
	if err != nil {
		t.Fatalf("%v: %s", err, text)
	}
	values = map[string]string{}
	for {
		entry, err := r.Next()
		if errors.Is(err, io.EOF) {
			return values, r.Header
		}
		if err != nil {
			t.Fatalf("%v: %.1000s", err, text)
		}
		values[string(entry.Key)] = string(entry.Value)
	}
}

// TestBackupIsOfOneMoment: a client writes to shard 1 after its view was opened, and then to shard
// 0 before its view is opened. The two views show the second write without the first, as it never
// was. So they are opened again.
func TestBackupIsOfOneMoment(t *testing.T) { memnet.Test(t, testBackupIsOfOneMoment) }

func testBackupIsOfOneMoment(t *testing.T) {
	zero, one, base := runFakeShards(t)
	written := make(chan struct{})
	one.after = func(n int) {
		if n == 1 {
			one.write()
			zero.write()
			close(written)
		}
	}
	zero.before = func(int) { <-written }
	r, err := (&cluster{}).try(request{method: "GET", base: base, path: "/v1/backup"})
	if err != nil {
		t.Fatal(err)
	}
	wantStatus(t, r, http.StatusOK, wire.Applied)
	values, header := readArchive(t, r.body)
	if len(values) != 2 || values["a"] != "2" || values["b"] != "2" || header.HighestRevision != 2 || header.Cluster != "fake" {
		t.Errorf("%v %+v", values, header)
	}
	if len(zero.holds)+len(one.holds) > 0 {
		t.Error("writes are still held")
	}
}

// TestBackupGivesUp: something is written at each attempt.
func TestBackupGivesUp(t *testing.T) { memnet.Test(t, testBackupGivesUp) }

func testBackupGivesUp(t *testing.T) {
	_, one, base := runFakeShards(t)
	one.after = func(int) { one.write() }
	r, err := (&cluster{}).try(request{method: "GET", base: base, path: "/v1/backup"})
	if err != nil {
		t.Fatal(err)
	}
	wantStatus(t, r, http.StatusServiceUnavailable, wire.NotApplied)
	if p := problemIn(t, r); p.Code != wire.CodeBackupDisturbed || one.opened < 3 {
		t.Errorf("%+v after %d attempts", p, one.opened)
	}
}

// TestRestoreOverHTTP: what the API says of each step, at any node.
func TestRestoreOverHTTP(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const at = 1 << 41
		c := memoryCluster(t, 2, 1)
		post := func(path, body string) reply {
			return c.do(t, request{method: "POST", base: c.base(c.nodes()[1]), path: path, body: []byte(body)})
		}
		restore := func(key string, revision uint64) wire.BatchOperation {
			return wire.BatchOperation{Op: "restore", Key: []byte(key), Value: []byte("old"), Revision: revision, SlotRevision: at}
		}
		wantStatus(t, post("/v1/restore", `{"slot_revision":0}`), http.StatusBadRequest, wire.NotApplied)
		wantStatus(t, post("/v1/restore", `{"slot_revision":9007199254740993}`), http.StatusBadRequest, wire.NotApplied)
		if r := c.batch(t, c.front(), []wire.BatchOperation{restore("a", 7)})[0]; r.Status != http.StatusConflict {
			t.Errorf("before the cluster is ready for it: %+v", r)
		}
		for range 2 {
			wantStatus(t, post("/v1/restore", fmt.Sprintf(`{"slot_revision":%d}`, at)), http.StatusOK, wire.Applied)
		}
		for _, want := range []int{http.StatusCreated, http.StatusOK} {
			for _, r := range c.batch(t, c.front(), []wire.BatchOperation{restore("a", 7), restore("b", 9)}) {
				if r.Status != want || r.Outcome != wire.Applied {
					t.Errorf("%+v, want %d", r, want)
				}
			}
		}
		if r := c.get(t, c.front(), "a"); string(r.body) != "old" || r.header.Get("Etag") != `"7"` {
			t.Errorf("%s at revision %s", r.body, r.header.Get("Etag"))
		}
		// The first write that is no restore leaves out a revision: see store/restore.go.
		if r := c.put(t, c.front(), "a", "new"); r.header.Get("Etag") != fmt.Sprintf(`"%d"`, at+2) {
			t.Errorf("the next revision is %s", r.header.Get("Etag"))
		}
		wantStatus(t, post("/v1/restore", fmt.Sprintf(`{"slot_revision":%d}`, at)), http.StatusConflict, wire.NotApplied)

		for _, base := range c.bases() {
			values, header := readArchive(t, c.do(t, request{method: "GET", base: base, path: "/v1/backup"}).body)
			if len(values) != 2 || values["a"] != "new" || values["b"] != "old" || header.HighestRevision != at+2 || header.Keys != 2 {
				t.Errorf("%v %+v", values, header)
			}
		}
		head := c.do(t, request{method: "HEAD", base: c.front(), path: "/v1/backup"})
		wantStatus(t, head, http.StatusOK, wire.Applied)
		wantStatus(t, c.do(t, request{method: "GET", base: c.front(), path: "/v1/backup?prefix=a"}), http.StatusBadRequest, wire.NotApplied)
	})
}

// TestIndexIsLinearizable: a follower that has not heard yet of the last write must wait for it. A
// backup relies on that when it looks for writes in between.
func TestIndexIsLinearizable(t *testing.T) {
	t.Parallel()
	c := ownCluster(t, 1, 3)
	follower := c.follower(t, 0)
	for i := range 50 {
		written := c.put(t, c.front(), "a", fmt.Sprint(i)).header.Get(wire.HeaderIndex)
		var reply replica.IndexReply
		r := askPeer(t, follower, "GET", replica.PathIndex, nil)
		if err := json.Unmarshal(r.body, &reply); err != nil {
			t.Fatalf("%d %s: %v", r.status, r.body, err)
		}
		if at, err := strconv.ParseUint(written, 10, 64); err != nil || reply.Index < at {
			t.Fatalf("the write was applied at index %s, and later the follower says %d", written, reply.Index)
		}
	}
}

// TestRefusedRestoreChangesNothing, also in the shards that are empty.
func TestRefusedRestoreChangesNothing(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := memoryCluster(t, 2, 1)
		c.put(t, c.front(), "a", "in use")
		refused := c.do(t, request{method: "POST", base: c.front(), path: "/v1/restore", body: []byte(`{"slot_revision":1000000}`)})
		wantStatus(t, refused, http.StatusConflict, wire.NotApplied)
		if r := c.put(t, c.front(), "b", "in the other shard"); r.header.Get("Etag") != `"1"` {
			t.Errorf("the first revision of an empty slot is %s", r.header.Get("Etag"))
		}
	})
}

// A shard without keys refuses too, if it has given out revisions as high as that of the restore.
func TestRestoreIsRefusedByAnEmptiedShard(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := memoryCluster(t, 2, 1)
		c.put(t, c.front(), "a", "was in use")
		wantStatus(t, c.do(t, request{method: "DELETE", base: c.front(), path: "/v1/kv/a"}), http.StatusNoContent, wire.Applied)
		refused := c.do(t, request{method: "POST", base: c.front(), path: "/v1/restore", body: []byte(`{"slot_revision":2}`)})
		wantStatus(t, refused, http.StatusConflict, wire.NotApplied)
	})
}

// A shard that has just split has given slots to one that the slot table does not list yet.
func TestRestoreIsNotReadyWithoutAllSlots(t *testing.T) {
	for name, c := range map[string]struct {
		splitsAt int32 // the number of the first reply that shows the split; 0: none
		want     wire.Outcome
	}{"no split": {0, ""}, "before": {1, wire.NotApplied}, "meanwhile": {2, wire.Unknown}} {
		memnet.Run(t, name, func(t *testing.T) {
			zero, one, base := runFakeShards(t)
			for i, s := range []*fakeShard{zero, one} {
				var asked atomic.Int32
				index := func(w http.ResponseWriter, _ *http.Request) {
					slots := store.SlotsOf(0, 1)
					if i == 1 {
						slots = store.AllSlots().Without(slots)
					} else if c.splitsAt > 0 && asked.Add(1) >= c.splitsAt {
						slots = store.SlotsOf(0)
					}
					_ = json.NewEncoder(w).Encode(replica.IndexReply{Index: 10, Slots: &slots})
				}
				accept := func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "{}") }
				s.node.set(func() {
					s.node.other = map[string]http.HandlerFunc{replica.PathIndex: index, replica.PathPrepareRestore: accept}
				})
			}
			r, err := (&cluster{}).try(request{method: "POST", base: base, path: "/v1/restore", body: []byte(`{"slot_revision":1000}`)})
			if err != nil {
				t.Fatal(err)
			}
			if ready := r.status == http.StatusOK; ready != (c.want == "") || !ready && r.header.Get(wire.HeaderOutcome) != string(c.want) {
				t.Errorf("%d %s", r.status, r.body)
			}
		})
	}
}

// Shard 0 has a lock when it is asked, and none when it is prepared. Shard 1 refuses.
func TestRefusedRestoreIsUnknownIfAShardWasPrepared(t *testing.T) {
	for name, c := range map[string]struct {
		revision uint64 // the highest of shard 0
		want     wire.Outcome
	}{"prepared now": {5, wire.Unknown}, "prepared before": {1000, wire.NotApplied}} {
		memnet.Run(t, name, func(t *testing.T) {
			zero, one, base := runFakeShards(t)
			answer := func(s *fakeShard, revision uint64, prepare http.HandlerFunc) {
				index := func(w http.ResponseWriter, _ *http.Request) {
					_ = json.NewEncoder(w).Encode(replica.IndexReply{Index: 10, HasLocks: true, HighestRevision: revision})
				}
				s.node.set(func() {
					s.node.other = map[string]http.HandlerFunc{replica.PathIndex: index, replica.PathPrepareRestore: prepare}
				})
			}
			answer(zero, c.revision, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "{}") })
			answer(one, 5, func(w http.ResponseWriter, _ *http.Request) {
				httpio.Fail(w, wire.Errorf(wire.CodeConflict, "shard 1 is not empty"))
			})
			r, err := (&cluster{}).try(request{method: "POST", base: base, path: "/v1/restore", body: []byte(`{"slot_revision":1000}`)})
			if err != nil {
				t.Fatal(err)
			}
			if r.header.Get(wire.HeaderOutcome) != string(c.want) || !strings.Contains(string(r.body), "shard 1 is not empty") {
				t.Errorf("%d %s", r.status, r.body)
			}
		})
	}
}

// An interrupted restore goes on later with a higher number, but only for the same backup.
func TestRestoreGoesOnWithHigherRevisions(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := memoryCluster(t, 2, 1)
		const first, later = 1000, 1000 + 3*wire.RestoreStep
		prepare := func(at uint64) reply {
			return c.do(t, request{method: "POST", base: c.front(), path: "/v1/restore", body: fmt.Appendf(nil, `{"slot_revision":%d}`, at)})
		}
		restore := func(key string, at uint64, want wire.Outcome) {
			t.Helper()
			if r := c.batch(t, c.front(), []wire.BatchOperation{{Op: "restore", Key: []byte(key), Value: []byte("v"), Revision: 1, SlotRevision: at}}); r[0].Outcome != want {
				t.Fatalf("%s at %d: %+v", key, at, r[0])
			}
		}
		wantStatus(t, prepare(first), http.StatusOK, wire.Applied)
		restore("a", first, wire.Applied)
		wantStatus(t, prepare(later+1), http.StatusConflict, wire.NotApplied)
		wantStatus(t, prepare(later), http.StatusOK, wire.Applied)
		wantStatus(t, prepare(first), http.StatusConflict, wire.NotApplied)
		restore("b", first, wire.NotApplied)
		restore("b", later, wire.Applied)
		if got, want := c.put(t, c.front(), "a", "new").header.Get("Etag"), fmt.Sprintf(`"%d"`, later+2); got != want {
			t.Errorf("the first write has revision %s, want %s", got, want)
		}
		wantStatus(t, prepare(later+wire.RestoreStep), http.StatusConflict, wire.NotApplied)
	})
}

// The same backup must not undo what clients have done, even if their slots are empty again.
func TestRestoreDoesNotGoOnAfterADelete(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := memoryCluster(t, 2, 1)
		prepare := func(at uint64) reply {
			return c.do(t, request{method: "POST", base: c.front(), path: "/v1/restore", body: fmt.Appendf(nil, `{"slot_revision":%d}`, at)})
		}
		apply := func(operation wire.BatchOperation) {
			t.Helper()
			if r := c.batch(t, c.front(), []wire.BatchOperation{operation}); r[0].Outcome != wire.Applied {
				t.Fatalf("%s: %+v", operation.Op, r[0])
			}
		}
		wantStatus(t, prepare(1000), http.StatusOK, wire.Applied)
		for _, key := range []string{"a", "b", "c"} {
			apply(wire.BatchOperation{Op: "restore", Key: []byte(key), Value: []byte("v"), Revision: 1, SlotRevision: 1000})
		}
		for _, key := range []string{"a", "c"} { // then their shard is empty
			apply(wire.BatchOperation{Op: "delete", Key: []byte(key)})
			wantStatus(t, prepare(1000+wire.RestoreStep), http.StatusConflict, wire.NotApplied)
		}
	})
}
