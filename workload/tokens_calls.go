package workload

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/wire"
)

const (
	guardedPrefix = applicationPrefix + "guarded/"
	// forbiddenValue is in the writes that must be refused, so no read may find it.
	forbiddenValue = "forbidden-value"
)

func (u *tokenUser) drawRights() wire.Rights {
	prefix := func() string { return guardedPrefix + oneOf(u.random, "a", "ab", "b", "bc", "c") }
	r := wire.Rights{Read: []string{prefix()}, Admin: u.random.IntN(12) == 0}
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

// allows follows docs/security.md. It does not use the methods of wire.Rights, which it checks.
func allows(r wire.Rights, key string, writes bool) bool {
	covers := func(prefix string) bool { return strings.HasPrefix(key, prefix) }
	return r.Admin || slices.ContainsFunc(r.Write, covers) || !writes && slices.ContainsFunc(r.Read, covers)
}

// drawGuardedKey returns a key or prefix at the border of the rights.
func (u *tokenUser) drawGuardedKey(r wire.Rights) string {
	near := cmp.Or(oneOf(u.random, slices.Concat(r.Read, r.Write, []string{""})...), guardedPrefix+"d")
	return oneOf(u.random, near, near, near+"x", near+"y", near[:len(near)-1], guardedPrefix+"x"+near)
}

// drawGuardedCall returns a request, and whether the rights allow it.
func (u *tokenUser) drawGuardedCall(r wire.Rights) (httpRequest, bool) {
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
		return parse("GET "+path, "HEAD "+path, "GET "+path+"?consistency=stale", "GET /v1/kv?prefix="+key, "GET /v1/kv?prefix="+key,
			"GET /v1/watch?key="+key, "GET /v1/watch?prefix="+key), allows(r, key, false)
	case draw < 6:
		return parse("PUT "+path+" "+value, "DELETE "+path, "POST "+path+"/increment", "POST "+path+"/expiry?ttl=1h", "DELETE /v1/kv?prefix="+key), allows(r, key, true)
	case draw == 6:
		return parse("GET /v1/kv?limit=1", "GET /v1/backup", "GET /v1/watch?from=now&prefix="), allows(r, "", false)
	case draw == 7:
		return parse("GET /v1/cluster/table", "GET /v1/operations/none"), len(r.Read) > 0
	case draw < 10 && r.Admin:
		return parse("GET /v1/tokens", "GET /v1/cluster/plan", "GET /v1/cluster"), true
	case draw < 10:
		return parse("GET /v1/tokens", "POST /v1/tokens {}", "DELETE /v1/tokens/none", "POST /v1/restore {}", "GET /metrics", "GET /v1/cluster", "GET /v1/cluster/plan",
			"GET /v1/cluster/findings", "POST /v1/cluster/init", "POST /v1/cluster/shards/99/split", "POST /v1/cluster/shards/99/snapshot",
			"POST /v1/cluster/shards/99/transfer-leader {}", "POST /v1/cluster/nodes/none/drain {}", "DELETE /v1/cluster/nodes/none",
			fmt.Sprintf(`POST /v1/batch {"op":"restore","key":%q,"value":"1","revision":1,"slot_revision":1}`, key)), false
	}
	return u.drawGuardedOperations(r, key, value)
}

// drawGuardedOperations returns a batch or a transaction whose last part is about the key. The
// parts before it are allowed.
func (u *tokenUser) drawGuardedOperations(r wire.Rights, key, value string) (httpRequest, bool) {
	kind := oneOf(u.random, `"get"`, `"get"`, `"put","value":"`+value+`"`, `"delete"`, `"increment"`, `"expiry","ttl_ms":3600000`)
	op, isAllowed := fmt.Sprintf(`{"key":%q,"op":%s}`, key, kind), allows(r, key, kind != `"get"`)
	readable := cmp.Or(append(slices.Clone(r.Read), guardedPrefix)...) + "first" + key[len(key)-1:]
	first := fmt.Sprintf(`{"op":"get","key":%q}`, readable)
	request := httpRequest{method: "POST", target: "/v1/txn"}
	switch u.random.IntN(5) {
	case 0:
		request.body, isAllowed = fmt.Sprintf(`{"compare":[{"key":%q,"absent":true},{"key":%q,"absent":true}],"then":[%s]}`, readable, key, first), allows(r, key, false)
	case 1:
		request.body = fmt.Sprintf(`{"then":[%s,%s]}`, first, op)
	case 2:
		request.body = fmt.Sprintf(`{"compare":[{"key":%q,"present":true}],"then":[%s],"else":[%s]}`, readable, first, op)
	case 3:
		request.target, request.body = "/v1/batch", first+"\n"+op
	default:
		request.target, request.body = "/v1/batch?"+wire.PackQuery, op
	}
	return request, isAllowed
}

// statusOfLastOperation is the status of the reply, except for a batch that was read.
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
