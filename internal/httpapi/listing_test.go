package httpapi_test

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// TestListingCutShortHasCursor: a shard disconnects in the middle of a listing. The last line says
// so, and its cursor continues after the last key.
func TestListingCutShortHasCursor(t *testing.T) { memnet.Test(t, testListingCutShortHasCursor) }

func testListingCutShortHasCursor(t *testing.T) {
	f := newFakeCluster(t, 1, nil)
	f.nodes[0].set(func() {
		f.nodes[0].other["/v1/shard/scan"] = func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", ndjson)
			_ = json.NewEncoder(w).Encode(kv.ScanHeader{Index: 7, Places: store.AllPlaces()})
			for _, key := range []string{"a", "b", "c"} {
				_ = json.NewEncoder(w).Encode(wire.Entry{Key: []byte(key), Value: []byte("v"), Revision: 1})
			}
			_ = http.NewResponseController(w).Flush()
			panic(http.ErrAbortHandler)
		}
	})
	c := &cluster{spec: f.spec}
	entries, end := c.list(t, f.server.URL, "")
	if len(entries) != 3 || end.Complete || end.Problem == nil || end.Problem.Outcome != wire.NotApplied || end.Cursor == "" {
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
	owned := store.AllPlaces()
	list := func(slots store.PlaceSet) reply {
		f.nodes[0].set(func() {
			f.nodes[0].other["/v1/shard/scan"] = func(w http.ResponseWriter, _ *http.Request) {
				_ = json.NewEncoder(w).Encode(kv.ScanHeader{Index: 7, Places: slots})
				_ = json.NewEncoder(w).Encode(wire.End{Complete: true})
			}
		})
		return f.do(t, "GET", "/v1/kv?limit=10", nil)
	}
	if r := list(owned); r.status != 200 {
		t.Fatalf("all slots: %d %s", r.status, r.body)
	}
	if r := list(owned.Without(store.PlaceRange(300, 300))); r.status != 503 {
		t.Errorf("without one bucket: %d %s", r.status, r.body)
	}
}
