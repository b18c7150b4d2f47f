package httpapi_test

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// expiresIn is how long a key lives, as a reply says; 0: it does not expire.
func expiresIn(t *testing.T, r reply) time.Duration {
	t.Helper()
	text := r.header.Get(wire.HeaderExpiresIn)
	if text == "" {
		return 0
	}
	seconds, err := strconv.ParseFloat(text, 64)
	if err != nil || seconds <= 0 {
		t.Fatalf("expires in %q", text)
	}
	return time.Duration(seconds * float64(time.Second))
}

// basesOf are a router, the leader and a follower of a shard, and a node of another shard.
func (c *cluster) basesOf(t *testing.T, shard wire.Shard) []string {
	return []string{
		c.front(), c.base(c.leader(t, shard)), c.base(c.follower(t, shard)), c.base(c.leader(t, (shard+1)%3)),
	}
}

func TestExpiryIsSetKeptAndRemoved(t *testing.T) {
	c := sharedCluster(t)
	for i, base := range c.basesOf(t, 1) {
		key := fmt.Sprintf("expiry/%d/a", i) // ends in 'a': shard 1
		path := keyPath(key)
		send := func(method, path string, status int, header map[string]string) reply {
			t.Helper()
			r := c.do(t, request{method: method, base: base, path: path, header: header})
			if r.status != status {
				t.Fatalf("%s %s: %d %s, want %d", method, path, r.status, r.body, status)
			}
			return r
		}
		// The reply to a write and a read after it say when the key expires.
		check := func(r reply, want time.Duration) {
			t.Helper()
			entries, _ := c.list(t, base, "prefix="+key)
			for what, got := range map[string]time.Duration{
				"write":   expiresIn(t, r),
				"read":    expiresIn(t, c.get(t, base, key)),
				"head":    expiresIn(t, c.do(t, request{method: "HEAD", base: base, path: path})),
				"listing": time.Duration(entries[0].TTL) * time.Millisecond,
			} {
				if (got == 0) != (want == 0) || got > want || want-got > 10*time.Minute {
					t.Errorf("%s: expires in %s, want %s", what, got, want)
				}
			}
		}
		send("POST", path+"/expiry?ttl=1h", 404, nil)
		created := send("PUT", path+"?ttl=1h", 201, nil)
		check(created, time.Hour)
		mine := map[string]string{"If-Match": created.header.Get("ETag")}
		check(send("POST", path+"/expiry?ttl=2h", 200, mine), 2*time.Hour)
		send("POST", path+"/expiry?ttl=3h", 412, mine)
		check(send("PUT", path, 200, nil), 0)
		check(send("POST", path+"/expiry?ttl=24h", 200, nil), 24*time.Hour)
		check(send("POST", path+"/expiry?ttl=none", 200, nil), 0)
	}
}

// TestExpiredKeyIsGone: nobody writes to the shard, so the leader must remove the key by itself.
func TestExpiredKeyIsGone(t *testing.T) {
	c := sharedCluster(t)
	const ttl = 50 * time.Millisecond
	for i, base := range c.basesOf(t, 1) {
		key := fmt.Sprintf("soon/%d/a", i)
		sent := time.Now()
		wantStatus(t, c.do(t, request{
			method: "PUT",
			base:   base,
			path:   keyPath(key) + "?ttl=" + ttl.String(),
		}), 201, wire.Applied)
		eventually(t, "the key expires", func() error {
			if r := c.get(t, base, key); r.status != 404 {
				return fmt.Errorf("it is there, and expires in %s", expiresIn(t, r))
			}
			return nil
		})
		if lived := time.Since(sent); lived < ttl-time.Millisecond { // the server counts whole ones
			t.Errorf("the key was gone after %s", lived)
		}
	}
}

func TestIncrementsAreCountedOnce(t *testing.T) {
	c := sharedCluster(t)
	for i, base := range c.basesOf(t, 1) {
		path := keyPath(fmt.Sprintf("count/%d/a", i))
		increment := func(query, idempotencyKey string, want string) reply {
			t.Helper()
			q := request{method: "POST", base: base, path: path + "/increment" + query}
			if idempotencyKey != "" {
				q.header = map[string]string{"Idempotency-Key": fmt.Sprintf("%s-%d", idempotencyKey, i)}
			}
			r := c.do(t, q)
			if string(r.body) != want {
				t.Fatalf("%s: %d %s, want %s", query, r.status, r.body, want)
			}
			return r
		}
		increment("?ttl=1h", "", "1")
		if r := increment("?by=5&ttl=9h", "count-a", "6"); expiresIn(t, r) > time.Hour || expiresIn(t, r) == 0 {
			t.Errorf("an increment changed the expiry: %v", r.header)
		}
		increment("?by=-16&min=-10&max=-10", "count-b", "-10")
		first := increment("?by=5&ttl=9h", "count-a", "6")
		if first.header.Get(wire.HeaderReplayed) != "true" {
			t.Errorf("a repeated increment: %v", first.header)
		}
		increment("", "", "-9")
		reused := c.do(t, request{
			method: "POST",
			base:   base,
			path:   path + "/increment?by=6",
			header: map[string]string{"Idempotency-Key": fmt.Sprintf("count-a-%d", i)},
		})
		wantStatus(t, reused, 422, wire.NotApplied)
		done := c.do(t, request{method: "GET", base: base, path: fmt.Sprintf("/v1/operations/count-a-%d", i)})
		wantStatus(t, done, 200, wire.Applied)

		c.do(t, request{method: "PUT", base: base, path: path, body: []byte("9223372036854775800")})
		for query, code := range map[string]wire.Code{
			"?max=0":                         wire.CodeNumberRange,
			"?by=-1&min=9223372036854775800": wire.CodeNumberRange,
			"?by=8":                          wire.CodeNumberRange,
			"?by=9223372036854775807":        wire.CodeNumberRange,
		} {
			r := c.do(t, request{method: "POST", base: base, path: path + "/increment" + query})
			wantStatus(t, r, 409, wire.NotApplied)
			if p := problemIn(t, r); p.Code != code {
				t.Errorf("%s: %+v", query, p)
			}
		}
		increment("?by=7", "", "9223372036854775807")
		c.do(t, request{method: "PUT", base: base, path: path, body: []byte("7 apples")})
		for range 2 { // the refusal is remembered, too
			r := c.do(t, request{
				method: "POST",
				base:   base,
				path:   path + "/increment",
				header: map[string]string{"Idempotency-Key": fmt.Sprintf("count-c-%d", i)},
			})
			wantStatus(t, r, 409, wire.NotApplied)
			if p := problemIn(t, r); p.Code != wire.CodeNotANumber {
				t.Errorf("%+v", p)
			}
		}
	}
}

// TestKeysMayEndLikeActions: only the last part of a POST's path is no part of the key.
func TestKeysMayEndLikeActions(t *testing.T) {
	c := sharedCluster(t)
	for i, base := range c.bases() {
		key := fmt.Sprintf("action/%d", i)
		for _, path := range []string{
			"/v1/kv/" + key + "/increment", keyPath(key + "/increment"), "/v1/kv/" + key + "%2Fincrement",
		} {
			c.do(t, request{method: "PUT", base: base, path: path, body: []byte("7")})
			if r := c.do(t, request{method: "POST", base: base, path: path + "/increment"}); string(r.body) != "8" {
				t.Errorf("POST %s/increment: %d %s", path, r.status, r.body)
			}
			if r := c.get(t, base, key+"/increment"); string(r.body) != "8" {
				t.Errorf("%s: %d %s", path, r.status, r.body)
			}
			wantStatus(t, c.get(t, base, key), 404, wire.Applied)
		}
	}
}

func TestBatchLinesExpireAndIncrement(t *testing.T) {
	c := sharedCluster(t)
	key := []byte("batch-expiry/a")
	for _, base := range c.basesOf(t, 1) {
		c.do(t, request{method: "DELETE", base: base, path: keyPath(string(key))})
		results := c.batch(t, base, []wire.BatchOperation{
			{Op: "increment", Key: key, By: 3, TTLMilliseconds: 3_600_000},
			{
				Op:              "increment",
				Key:             key,
				By:              -5,
				TTLMilliseconds: 7_200_000,
				IdempotencyKey:  wire.HeaderIdempotencyKey + base[len(base)-5:],
			},
			{Op: "expiry", Key: key, IfPresent: true, TTLMilliseconds: 60_000_000},
			{Op: "get", Key: key},
			{Op: "put", Key: key, Value: []byte("no number"), TTLMilliseconds: 3_600_000},
			{Op: "increment", Key: key, By: 1},
		})
		for i, want := range []string{"3", "-2", "", "-2", "", ""} {
			if string(results[i].Value) != want || (results[i].Outcome == wire.Applied) != (i < 5) {
				t.Errorf("operation %d: %+v, want %q", i, results[i], want)
			}
		}
		if results[5].Problem == nil || results[5].Problem.Code != wire.CodeNotANumber {
			t.Errorf("%+v", results[5])
		}
		if left := expiresIn(t, c.get(t, base, string(key))); left == 0 || left > time.Hour {
			t.Errorf("the key expires in %s", left)
		}
		c.batch(t, base, []wire.BatchOperation{{Op: "expiry", Key: key}})
		if left := expiresIn(t, c.get(t, base, string(key))); left != 0 {
			t.Errorf("without ttl_ms the key expires in %s", left)
		}
	}
}

// TestPrefixIsDeleted: each shard has more of the keys than one log entry removes.
func TestPrefixIsDeleted(t *testing.T) {
	c := sharedCluster(t)
	const count = 3600
	kept := map[string]string{"many": "v", "many.": "v", "many0": "v", "man/a": "v"}
	c.putAll(t, kept)
	for _, base := range []string{c.front(), c.base(c.follower(t, 2))} {
		rows := map[string]string{}
		for i := range count {
			rows[fmt.Sprintf("many/\x80%d%c", i, i)] = "v" // no text: where a piece ends must survive JSON
		}
		c.putAll(t, rows)
		for _, want := range []string{
			fmt.Sprintf(`{"deleted":%d,"complete":true}`, count),
			`{"deleted":0,"complete":true}`,
		} {
			r := c.do(t, request{method: "DELETE", base: base, path: "/v1/kv?prefix=many%2F"})
			wantStatus(t, r, 200, wire.Applied)
			if string(r.body) != want+"\n" {
				t.Errorf("%s, want %s", r.body, want)
			}
		}
		if entries, _ := c.list(t, base, "prefix=man"); len(entries) != len(kept) {
			t.Errorf("%d keys are left, want %d", len(entries), len(kept))
		}
	}
}
