package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/httpapi"
)

// listed gives the keys and the last line of a listing.
func (c *cluster) listed(t *testing.T, base, query string) (keys []string, end wire.End) {
	t.Helper()
	entries, end := c.list(t, base, query)
	for _, entry := range entries {
		keys = append(keys, string(entry.Key))
	}
	return keys, end
}

// TestCursorsAreChecked: a cursor that was cut, changed or made for another listing is refused. It
// never means another key.
func TestCursorsAreChecked(t *testing.T) {
	c := sharedCluster(t)
	for _, key := range []string{"hand/aa", "hand/ab", "hand/b"} {
		c.put(t, c.front(), key, "v")
	}
	keys, end := c.listed(t, c.front(), "prefix=hand/&limit=1")
	if fmt.Sprint(keys) != "[hand/aa]" || end.Cursor == "" {
		t.Fatalf("%v, %+v", keys, end)
	}
	for _, base := range c.bases() { // any node takes it
		keys, end := c.listed(t, base, "prefix=hand/&cursor="+end.Cursor)
		if fmt.Sprint(keys) != "[hand/ab hand/b]" || end.Cursor != "" {
			t.Errorf("%s went on with %v, %+v", base, keys, end)
		}
	}
	refuse := func(prefix, cursor, says string) {
		t.Helper()
		r := c.do(t, request{
			method: "GET",
			base:   c.front(),
			path:   "/v1/kv?prefix=" + prefix + "&cursor=" + url.QueryEscape(cursor),
		})
		if r.status != 400 || !strings.Contains(string(r.body), says) || !strings.Contains(string(r.body), "leave") {
			t.Errorf("cursor %q: %d %.300s", cursor, r.status, r.body)
		}
	}
	refuse("hand/a", end.Cursor, "another prefix")
	refuse("", end.Cursor, "another prefix")
	refuse("hand/", "", "empty")
	for i := 1; i < len(end.Cursor); i++ {
		refuse("hand/", end.Cursor[:i], "cut or changed")
		refuse("hand/", end.Cursor[i:], "cut or changed")
		other := "_"
		if end.Cursor[i:i+1] == other {
			other = "-"
		}
		refuse("hand/", end.Cursor[:i]+other+end.Cursor[i+1:], "cut or changed")
	}
}

// TestQuotedIdempotencyKeyIsTheSame: at every node, and when the operation is looked up.
func TestQuotedIdempotencyKeyIsTheSame(t *testing.T) {
	c := sharedCluster(t)
	for i, key := range []string{"quoted", "quoted,2"} {
		replayed := ""
		for _, base := range c.bases() {
			for _, value := range []string{`"` + key + `"`, wire.FormatIdempotencyKey(key)} {
				r := c.do(t, request{
					method: "PUT",
					base:   base,
					path:   fmt.Sprintf("/v1/kv/quoted%d", i),
					body:   []byte("v"),
					header: map[string]string{wire.HeaderIdempotencyKey: value},
				})
				wantStatus(t, r, 201, wire.Applied)
				if got := r.header.Get(wire.HeaderReplayed); got != replayed {
					t.Errorf("%s with %s at %s: replayed %q, want %q", key, value, base, got, replayed)
				}
				replayed = "true"
			}
		}
		wantStatus(t, c.do(t, request{
			method: "GET",
			base:   c.front(),
			path:   "/v1/operations/" + url.PathEscape(key),
		}), 200, wire.Applied)
	}
}

func TestAllowedHostNamesAreChecked(t *testing.T) {
	for name, ok := range map[string]bool{
		"kv.example.org":        true,
		"kv.example.org:8443":   true,
		"*":                     true,
		"":                      false,
		"http://kv.example.org": false,
		"a/b":                   false,
		"a b":                   false,
		"a:b:c":                 false,
	} {
		if err := httpapi.CheckHostNames([]string{name}); (err == nil) != ok {
			t.Errorf("%q: %v", name, err)
		}
	}
}

// TestClustersOfOneNameAreDistinguished: cursors of another cluster with the same name are
// refused, too.
func TestClustersOfOneNameAreDistinguished(t *testing.T) {
	t.Parallel()
	c, other := sharedCluster(t), ownCluster(t, 1, 1)
	var cursor string
	eventually(t, "all know their cluster's id", func() error { // before, they can't tell
		ids := map[string]bool{}
		for _, base := range append(c.bases(), other.bases()...) {
			var table wire.Table
			r, err := other.try(request{method: "GET", base: base, path: "/v1/cluster/table"})
			if err != nil || json.Unmarshal(r.body, &table) != nil || table.ID == "" {
				return fmt.Errorf("%s: %v %.100s", base, err, r.body)
			}
			ids[table.ID] = true
		}
		if len(ids) != 2 {
			t.Fatalf("two clusters have the ids %v", ids)
		}
		return nil
	})
	for _, key := range []string{"same/1", "same/2"} {
		other.put(t, other.front(), key, "v")
	}
	_, end := other.list(t, other.front(), "prefix=same/&limit=1")
	cursor = end.Cursor
	for _, base := range other.bases() {
		wantStatus(t, other.do(t, request{
			method: "GET",
			base:   base,
			path:   "/v1/kv?prefix=same/&cursor=" + cursor,
		}), 200, wire.Applied)
	}
	for _, base := range c.bases() {
		r := c.do(t, request{method: "GET", base: base, path: "/v1/kv?prefix=same/&cursor=" + cursor})
		if r.status != 400 || !strings.Contains(string(r.body), "another cluster") {
			t.Errorf("%s took the cursor: %d %.200s", base, r.status, r.body)
		}
	}
}
