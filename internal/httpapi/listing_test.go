package httpapi_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/store"
)

// TestListingCutShortHasCursor: a shard disconnects in the middle of a listing. The last line says
// so, and its cursor continues after the last key.
func TestListingCutShortHasCursor(t *testing.T) { memnet.Test(t, testListingCutShortHasCursor) }

func testListingCutShortHasCursor(t *testing.T) {
	f := newFakeCluster(t, 1, nil)
	f.nodes[0].set(func() {
		f.nodes[0].other["/v1/shard/scan"] = func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", ndjson)
			_ = json.NewEncoder(w).Encode(kv.ScanHeader{Index: 7, Buckets: store.AllBuckets()})
			for _, key := range []string{"a", "b", "c"} {
				_ = json.NewEncoder(w).Encode(wire.Entry{Key: []byte(key), Value: []byte("v"), Revision: 1})
			}
			_ = http.NewResponseController(w).Flush()
			panic(http.ErrAbortHandler)
		}
	})
	c := &cluster{spec: f.spec}
	entries, end := c.list(t, f.server.URL, "")
	if len(entries) != 3 || end.Complete || end.Problem == nil || end.Problem.Outcome != wire.NotApplied ||
		end.Cursor == "" {
		t.Fatalf("%d entries, end %+v %+v", len(entries), end, end.Problem)
	}
	f.nodes[0].set(func() { f.nodes[0].other["/v1/shard/scan"] = refuse(wire.CodeReadTimeout, "") })
	wantStatus(t, f.do(t, "GET", "/v1/kv", nil), 503, wire.NotApplied)
}

// TestListingNeedsAllSlots: while a shard splits, the views of old and new shards may leave out
// slots. Then there is no listing, instead of one without their keys.
func TestListingNeedsAllSlots(t *testing.T) { memnet.Test(t, testListingNeedsAllSlots) }

func testListingNeedsAllSlots(t *testing.T) {
	f := newFakeCluster(t, 1, nil)
	f.lead(0)
	owned := store.AllBuckets()
	list := func(slots store.BucketSet) reply {
		f.nodes[0].set(func() {
			f.nodes[0].other["/v1/shard/scan"] = func(w http.ResponseWriter, _ *http.Request) {
				_ = json.NewEncoder(w).Encode(kv.ScanHeader{Index: 7, Buckets: slots})
				_ = json.NewEncoder(w).Encode(wire.End{Complete: true})
			}
		})
		return f.do(t, "GET", "/v1/kv?limit=10", nil)
	}
	if r := list(owned); r.status != 200 {
		t.Fatalf("all slots: %d %s", r.status, r.body)
	}
	if r := list(owned.Without(store.BucketRange(300, 300))); r.status != 503 {
		t.Errorf("without one bucket: %d %s", r.status, r.body)
	}
}

func TestListingOptions(t *testing.T) {
	c := sharedCluster(t)
	c.putAll(t, map[string]string{
		"tree/a":      "1",
		"tree/b/":     "2",
		"tree/b/0":    "3",
		"tree/b/1":    "4",
		"tree/c":      "5",
		"tree/\xff/x": "6",
	})
	for _, base := range c.bases() {
		for query, want := range map[string]string{
			"start=tree/b/1&end=tree/c":                      "b/1=4",
			"end=tree/c&reverse=true&limit=2":                "b/1=4 b/0=3 ...",
			"start=a&end=tree/b&keys_only=true":              "a",
			"start=u":                                        "",
			"delimiter=/&reverse=false":                      "a=1 b/* c=5 \xff/*",
			"delimiter=/&reverse=true&limit=3&snapshot=true": "\xff/* c=5 b/* ...",
		} {
			var document struct {
				Items []wire.Entry
				wire.End
			}
			r := c.do(t, request{
				method: "GET",
				base:   base,
				path:   "/v1/kv?prefix=tree/&" + query,
				header: map[string]string{"Accept": "application/json, */*"},
			})
			err := json.Unmarshal(r.body, &document)
			lines := shortListing(c.list(t, base, "prefix=tree/&"+query))
			if err != nil || lines != want || shortListing(document.Items, document.End) != want {
				t.Errorf("%s: %q and %s (%v), want %q", query, lines, r.body, err, want)
			}
		}
		r := c.do(t, request{
			method: "GET",
			base:   base,
			path:   "/v1/kv?prefix=tree/&start=tree/b&count=true",
			header: map[string]string{"Accept": "application/json;q=0.5, " + ndjson},
		})
		if string(r.body) != `{"complete":true,"count":5}`+"\n" {
			t.Errorf("count: %s", r.body)
		}
	}
	_, atPrefix := c.list(t, c.front(), "prefix=tree/&delimiter=/&limit=2")
	rest := shortListing(c.list(t, c.front(), "prefix=tree/&delimiter=/&cursor="+atPrefix.Cursor))
	if rest != "c=5 \xff/*" {
		t.Errorf("after a page that ends with a common prefix: %q", rest)
	}
	_, first := c.list(t, c.front(), "prefix=tree/&limit=1")
	for _, query := range []string{
		"reverse=1", "start=b&end=a", "end=" + strings.Repeat("a", 1026), "count=true&limit=1",
		"count=true&delimiter=/", "snapshot=true&consistency=stale",
		"snapshot=true&cursor=" + first.Cursor, "reverse=true&cursor=" + first.Cursor,
		"delimiter=/&cursor=" + first.Cursor,
	} {
		wantStatus(t, c.do(t, request{method: "GET", base: c.front(), path: "/v1/kv?prefix=tree/&" + query}), 400,
			wire.NotApplied)
	}
}

func shortListing(entries []wire.Entry, end wire.End) string {
	var words []string
	for _, e := range entries {
		mark := map[wire.EntryKind]string{wire.KeyAndValue: "=", wire.CommonPrefix: "*"}[e.Kind]
		words = append(words, strings.TrimPrefix(string(e.Key), "tree/")+mark+string(e.Value))
	}
	if end.Cursor != "" {
		words = append(words, "...")
	}
	return strings.Join(words, " ")
}

func TestSnapshotHoldsWritesOnlyIfItsKeysChange(t *testing.T) {
	for name, test := range map[string]struct {
		changes     int32 // how many second reads find one
		lacksInHold store.BucketSet
		status      int
		holds       int32 // 2: several
	}{
		"at rest":                {0, "", 200, 0},
		"changing":               {3, "", 200, 1},
		"never at rest":          {1000, "", 503, 2},
		"split during each hold": {8, store.WholeSlots(1), 503, 2},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			f := newFakeCluster(t, 1, nil)
			f.lead(0)
			var rechecks, holds, releases atomic.Int32
			f.nodes[0].set(func() {
				routes := f.nodes[0].other
				routes["/v1/shard/hold-for-listing"] = func(http.ResponseWriter, *http.Request) { holds.Add(1) }
				routes["/v1/shard/release-writes"] = func(http.ResponseWriter, *http.Request) { releases.Add(1) }
				routes["/v1/shard/recheck"] = func(w http.ResponseWriter, _ *http.Request) {
					_ = json.NewEncoder(w).Encode(kv.Rechecked{Written: true, Changed: rechecks.Add(1) <= test.changes})
				}
				routes["/v1/shard/scan"] = func(w http.ResponseWriter, _ *http.Request) {
					buckets := store.AllBuckets()
					if holds.Load() > releases.Load() {
						buckets = buckets.Without(test.lacksInHold)
					}
					_ = json.NewEncoder(w).Encode(kv.ScanHeader{Buckets: buckets})
					_ = json.NewEncoder(w).Encode(wire.End{Complete: true})
				}
			})
			r := f.do(t, "GET", "/v1/kv?snapshot=true", nil)
			if r.status != test.status || min(holds.Load(), 2) != test.holds || releases.Load() != holds.Load() {
				t.Errorf("%d %s after %d holds and %d releases", r.status, r.body, holds.Load(), releases.Load())
			}
		})
	}
}
