package httpapi_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/archive"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/store"
)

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

// TestRestoreOverHTTP: what the API says of each step, at any node.
func TestRestoreOverHTTP(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const at = 1 << 41
		c := memoryCluster(t, 2, 1)
		post := func(path, body string) reply {
			return c.do(t, request{method: "POST", base: c.base(c.nodes()[1]), path: path, body: []byte(body)})
		}
		restore := func(key string, revision uint64) wire.BatchOperation {
			return wire.BatchOperation{
				Op:           "restore",
				Key:          []byte(key),
				Value:        []byte("old"),
				Revision:     revision,
				BaseRevision: at,
			}
		}
		wantStatus(t, post("/v1/restore", `{"base_revision":0}`), http.StatusBadRequest, wire.NotApplied)
		wantStatus(t, post("/v1/restore", `{"base_revision":9007199254740993}`), http.StatusBadRequest, wire.NotApplied)
		if r := c.batch(t, c.front(), []wire.BatchOperation{restore("a", 7)})[0]; r.Status != http.StatusConflict {
			t.Errorf("before the cluster is ready for it: %+v", r)
		}
		for range 2 {
			wantStatus(t, post("/v1/restore", fmt.Sprintf(`{"base_revision":%d}`, at)), http.StatusOK, wire.Applied)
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
		wantStatus(t, post("/v1/restore", fmt.Sprintf(`{"base_revision":%d}`, at)), http.StatusConflict,
			wire.NotApplied)

		for _, base := range c.bases() {
			values, header := readArchive(t, c.do(t, request{method: "GET", base: base, path: "/v1/backup"}).body)
			if len(values) != 2 || values["a"] != "new" || values["b"] != "old" || header.HighestRevision != at+2 ||
				header.Keys != 2 {
				t.Errorf("%v %+v", values, header)
			}
		}
		head := c.do(t, request{method: "HEAD", base: c.front(), path: "/v1/backup"})
		wantStatus(t, head, http.StatusOK, wire.Applied)
		wantStatus(t, c.do(t, request{method: "GET", base: c.front(), path: "/v1/backup?prefix=a"}),
			http.StatusBadRequest, wire.NotApplied)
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
		var reply kv.ShardSummary
		r := askPeer(t, follower, "GET", "/v1/shard/summary", nil)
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
		refused := c.do(t, request{
			method: "POST",
			base:   c.front(),
			path:   "/v1/restore",
			body:   []byte(`{"base_revision":1000000}`),
		})
		wantStatus(t, refused, http.StatusConflict, wire.NotApplied)
		if r := c.put(t, c.front(), "b", "in the other shard"); r.header.Get("Etag") != `"1"` {
			t.Errorf("the first revision of an empty shard is %s", r.header.Get("Etag"))
		}
	})
}

// A shard without keys refuses too, if it has given out revisions as high as that of the restore.
func TestRestoreIsRefusedByAnEmptiedShard(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := memoryCluster(t, 2, 1)
		c.put(t, c.front(), "a", "was in use")
		wantStatus(t, c.do(t, request{method: "DELETE", base: c.front(), path: "/v1/kv/a"}),
			http.StatusNoContent, wire.Applied)
		refused := c.do(t, request{
			method: "POST",
			base:   c.front(),
			path:   "/v1/restore",
			body:   []byte(`{"base_revision":2}`),
		})
		wantStatus(t, refused, http.StatusConflict, wire.NotApplied)
	})
}

// An interrupted restore goes on later with a higher number, but only for the same backup.
func TestRestoreGoesOnWithHigherRevisions(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := memoryCluster(t, 2, 1)
		const first, later = 1000, 1000 + 3*store.RestoreStep
		prepare := func(at uint64) reply {
			return c.do(t, request{
				method: "POST",
				base:   c.front(),
				path:   "/v1/restore",
				body:   fmt.Appendf(nil, `{"base_revision":%d}`, at),
			})
		}
		restore := func(key string, at uint64, want wire.Outcome) {
			t.Helper()
			r := c.batch(t, c.front(), []wire.BatchOperation{
				{Op: "restore", Key: []byte(key), Value: []byte("v"), Revision: 1, BaseRevision: at},
			})
			if r[0].Outcome != want {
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
		if got, want := c.put(t, c.front(), "a", "new").header.Get("Etag"), fmt.Sprintf(`"%d"`, later+1); got != want {
			t.Errorf("the first write has revision %s, want %s", got, want)
		}
		wantStatus(t, prepare(later+store.RestoreStep), http.StatusConflict, wire.NotApplied)
	})
}

// The same backup must not undo what clients have done, even if their shards are empty again.
func TestRestoreDoesNotGoOnAfterADelete(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := memoryCluster(t, 2, 1)
		prepare := func(at uint64) reply {
			return c.do(t, request{
				method: "POST",
				base:   c.front(),
				path:   "/v1/restore",
				body:   fmt.Appendf(nil, `{"base_revision":%d}`, at),
			})
		}
		apply := func(operation wire.BatchOperation) {
			t.Helper()
			if r := c.batch(t, c.front(), []wire.BatchOperation{operation}); r[0].Outcome != wire.Applied {
				t.Fatalf("%s: %+v", operation.Op, r[0])
			}
		}
		wantStatus(t, prepare(1000), http.StatusOK, wire.Applied)
		for _, key := range []string{"a", "b", "c"} {
			apply(wire.BatchOperation{
				Op:           "restore",
				Key:          []byte(key),
				Value:        []byte("v"),
				Revision:     1,
				BaseRevision: 1000,
			})
		}
		for _, key := range []string{"a", "c"} { // then their shard is empty
			apply(wire.BatchOperation{Op: "delete", Key: []byte(key)})
			wantStatus(t, prepare(1000+store.RestoreStep), http.StatusConflict, wire.NotApplied)
		}
	})
}
