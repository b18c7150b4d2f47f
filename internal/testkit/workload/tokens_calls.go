package workload

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/client/wire"
)

const (
	guardedPrefix = applicationPrefix + "guarded/"
	// forbiddenValue is the value of the writes that must be refused, so no read may ever return
	// it.
	forbiddenValue = "forbidden-value"
)

func (u *tokenUser) drawPermissions() wire.Permissions {
	prefix := func() string { return guardedPrefix + oneOf(u.random, "a", "ab", "b", "bc", "c") }
	r := wire.Permissions{Read: []string{prefix()}, Admin: u.random.IntN(12) == 0}
	if u.random.IntN(3) == 0 {
		r.Read = append(r.Read, oneOf(u.random, prefix(), ""))
	}
	for range oneOf(u.random, 0, 1, 1, 2) {
		r.Write = append(r.Write, prefix())
	}
	if u.random.IntN(12) == 0 {
		r.Write = append(r.Write, "")
	}
	return r
}

// allows reports whether the permissions allow reading or writing the key, according to
// docs/security.md. It does not use the methods of wire.Permissions, because those are under test.
func allows(r wire.Permissions, key string, writes bool) bool {
	covers := func(prefix string) bool { return strings.HasPrefix(key, prefix) }
	return r.Admin || slices.ContainsFunc(r.Write, covers) || (!writes && slices.ContainsFunc(r.Read, covers))
}

// drawGuardedKey returns a key or prefix that is just inside or just outside what the permissions
// cover.
func (u *tokenUser) drawGuardedKey(r wire.Permissions) string {
	near := cmp.Or(oneOf(u.random, slices.Concat(r.Read, r.Write, []string{""})...), guardedPrefix+"d")
	return oneOf(u.random, near, near, near+"x", near+"y", near[:len(near)-1], guardedPrefix+"x"+near)
}

// drawGuardedCall returns a request, and whether the permissions allow it.
func (u *tokenUser) drawGuardedCall(r wire.Permissions) (httpRequest, bool) {
	key, value := u.drawGuardedKey(r), "1"
	if !allows(r, key, true) {
		value = forbiddenValue
	}
	parse := func(lines ...string) httpRequest {
		method, target, _ := strings.Cut(oneOf(u.random, lines...), " ")
		target, body, _ := strings.Cut(target, " ")
		return httpRequest{method: method, target: target, body: body}
	}
	switch draw, path := u.random.IntN(16), pathOf(key); {
	case draw < 3:
		return parse("GET "+path, "HEAD "+path, "GET "+path+"?consistency=stale", "GET /v1/kv?prefix="+key,
			"GET /v1/kv?prefix="+key,
			"GET /v1/watch?key="+key, "GET /v1/watch?prefix="+key), allows(r, key, false)
	case draw < 6:
		return parse("PUT "+path+" "+value, "DELETE "+path, "POST "+path+"/increment", "POST "+path+"/expiry?ttl=1h",
			"DELETE /v1/kv?prefix="+key), allows(r, key, true)
	case draw == 6:
		return parse("GET /v1/kv?limit=1", "GET /v1/backup", "GET /v1/watch?from=now&prefix="), allows(r, "", false)
	case draw == 7:
		return parse("GET /v1/cluster/table", "GET /v1/operations/none"), len(r.Read) > 0
	case draw < 10 && r.Admin:
		return parse("GET /v1/tokens", "GET /v1/cluster/plan", "GET /v1/cluster"), true
	case draw < 10:
		return parse("GET /v1/tokens", "POST /v1/tokens {}", "DELETE /v1/tokens/none", "POST /v1/restore {}",
			"GET /metrics", "GET /v1/cluster", "GET /v1/cluster/plan",
			"GET /v1/cluster/findings", "POST /v1/cluster/init", "POST /v1/cluster/shards/99/split",
			"POST /v1/cluster/shards/99/snapshot",
			"POST /v1/cluster/shards/99/transfer-leader {}", "POST /v1/cluster/nodes/none/drain {}",
			"DELETE /v1/cluster/nodes/none",
			fmt.Sprintf(`POST /v1/batch {"op":"restore","key":%q,"value":"1","revision":1,"base_revision":1}`,
				key)), false
	}
	return u.drawGuardedOperations(r, key, value)
}

// guardedOperation returns an operation of a batch or a transaction, as JSON.
func (u *tokenUser) guardedOperation(key, value string, writes bool) string {
	kind := `"get"`
	if writes {
		kind = oneOf(u.random, `"put","value":"`+value+`"`, `"delete"`, `"increment"`, `"expiry","ttl_ms":3600000`)
	}
	return fmt.Sprintf(`{"key":%q,"op":%s}`, key, kind)
}

// drawGuardedOperations returns a batch or a transaction, and whether the permissions allow it. One
// part of the request accesses key and may be forbidden. All other parts are allowed and often use
// the same key, to check that an allowed part does not make the server accept the forbidden one.
func (u *tokenUser) drawGuardedOperations(r wire.Permissions, key, value string) (httpRequest, bool) {
	const compare, then, otherwise = 0, 1, 2
	part := func(list int, key string, writes bool) string {
		if list == compare {
			return fmt.Sprintf(`{"key":%q,%q:true}`, key, oneOf(u.random, "absent", "present"))
		}
		return u.guardedOperation(key, value, writes)
	}
	other := cmp.Or(oneOf(u.random, slices.Concat(r.Read, r.Write, []string{""})...), cmp.Or(r.Read...),
		guardedPrefix) + "other" + key[len(key)-1:]
	tested := oneOf(u.random, compare, then, then, otherwise, otherwise)
	writes := tested != compare && u.random.IntN(4) > 0
	isAllowed := allows(r, key, writes)
	if isAllowed {
		value = "1"
	}
	if tested != compare && u.random.IntN(3) == 0 {
		last := part(then, key, writes)
		first := oneOf(u.random, u.guardedOperation(other, "1", allows(r, other, true)), part(then, key, false))
		return oneOf(u.random, httpRequest{method: "POST", target: "/v1/batch", body: first + "\n" + last},
			httpRequest{method: "POST", target: "/v1/batch?" + wire.AutoBatchQuery, body: last}), isAllowed
	}
	var lists []any
	for list := range otherwise + 1 {
		parts := []string{part(list, other, allows(r, other, true) && u.random.IntN(2) == 0)}
		if list == tested || (allows(r, key, false) && u.random.IntN(3) > 0) {
			parts = slices.Insert(parts, u.random.IntN(2), part(list, key, writes && list == tested))
		}
		lists = append(lists, strings.Join(parts, ","))
	}
	return httpRequest{
		method: "POST",
		target: "/v1/txn",
		body:   fmt.Sprintf(`{"compare":[%s],"then":[%s],"else":[%s]}`, lists...),
	}, isAllowed
}

// statusOfLastOperation returns the HTTP status of the reply. For a batch that was accepted, it
// returns the status of the last operation instead.
func statusOfLastOperation(request httpRequest, got httpReply) int {
	if !strings.HasPrefix(request.target, "/v1/batch") || got.status != http.StatusOK {
		return got.status
	}
	for line := range strings.Lines(got.body) {
		var r struct{ Index, Status int }
		if json.Unmarshal([]byte(line), &r) == nil && r.Status != 0 && r.Index == strings.Count(request.body, "\n") {
			return r.Status
		}
	}
	return http.StatusServiceUnavailable
}
