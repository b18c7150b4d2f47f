//go:build integration

package jepsenlite

import (
	"fmt"
	"net/url"
	"strings"

	"github.com/kvorum/kvorum/client/wire"
)

// routingCheck is a request and the place to which HAProxy must send it. The requests of one list
// run one after another.
type routingCheck struct {
	method, target string
	key            string // decoded
	status         []int
	send           string       // the request's body; a PUT without one sends the key
	body           string       // wanted of a reply
	outcome        wire.Outcome // wanted, if not empty
	anywhere       bool         // any node may serve it, because there is no key
	// There is a key, but it cannot be decoded. HAProxy or any node may refuse the request.
	nowhere bool
}

// checksOfKey returns requests that put, read and delete a key, and make a new counter of it. All
// use the raw request target.
func checksOfKey(raw, key string) []routingCheck {
	target := "/v1/kv/" + raw
	return []routingCheck{
		{method: "PUT", target: target, key: key, status: []int{200, 201}},
		{method: "GET", target: target, key: key, status: []int{200}, body: key},
		{method: "HEAD", target: target, key: key, status: []int{200}},
		{method: "GET", target: target + "?consistency=stale", key: key, status: []int{200, 404}},
		{method: "DELETE", target: target, key: key, status: []int{204}},
		{method: "POST", target: target + "/increment?by=5", key: key, status: []int{200}, body: "5"},
		{method: "POST", target: target + "/expiry?ttl=1h", key: key, status: []int{200}},
	}
}

// routingLists returns the checks by last byte. Keys with the same last byte may be the same key,
// so their checks must not run at the same time.
func routingLists() [256][]routingCheck {
	var lists [256][]routingCheck
	add := func(raw string) {
		key, err := url.PathUnescape(raw)
		if err != nil {
			panic(err)
		}
		last := key[len(key)-1]
		lists[last] = append(lists[last], checksOfKey(raw, key)...)
	}
	for b := range 256 {
		add(fmt.Sprintf("k%%%02X", b))
		add(fmt.Sprintf("%%%02x", b))
		add(fmt.Sprintf("a%%2Fb/%%%02X", b))
		if b > ' ' && b < 0x7f && !strings.ContainsRune("?%#", rune(b)) {
			add("key" + string(rune(b)))
		}
	}
	for _, raw := range []string{
		"a%2Fb", "a%2F", "a/", "a//b", "//", "/", ".", "..", "a/./b", "a/../b", "../../etc", "%25%41", "%2541", "a+b",
		"a%2B", "a%20b",
		"caf%C3%A9", "%F0%9F%98%80", "a%3Fb", "%25", "a%00b", "%2e%2E", "%2E", "a;b=c", "a&b", "%61%25",
		strings.Repeat("x", 1023) + "~", strings.Repeat("%41", 1024),
	} {
		add(raw)
	}
	return lists
}

// specialTargets returns requests with malformed targets and with keys that are too long. HAProxy
// must still route long keys correctly, and the node refuses them.
func specialTargets() []routingCheck {
	long := func(raw string, last byte) routingCheck {
		return routingCheck{method: "GET", target: "/v1/kv/" + raw, key: string(rune(last)), status: []int{414}}
	}
	checks := []routingCheck{
		long(strings.Repeat("x", 14_990)+"~", '~'),
		long(strings.Repeat("%42", 5_000), 'B'),
		long(strings.Repeat("/", 14_000)+"%7e", '~'),
		{method: "GET", target: "http://kvorum/v1/kv/absolute", key: "absolute", status: []int{404}},
	}
	for _, method := range []string{"GET", "PUT", "DELETE"} {
		checks = append(checks, routingCheck{method: method, target: "/v1/kv/", status: []int{400}, nowhere: true})
		for _, raw := range []string{
			"a%", "%", "a%4", "a%zz", "%zz", "a%4g", "%%", "a%2", "x%f", "%zza", "a%4/b",
			"%" + strings.Repeat("x", 14_000),
		} {
			checks = append(checks, routingCheck{
				method:  method,
				target:  "/v1/kv/" + raw,
				status:  []int{400},
				nowhere: true,
			})
		}
	}
	for _, target := range []string{"/v1/kv?limit=1", "/v1/cluster/table", "/v1/openapi.yaml", "/v1/health/ready"} {
		checks = append(checks, routingCheck{method: "GET", target: target, status: []int{200}, anywhere: true})
	}
	for _, target := range []string{"/", "/v1/kvx", "/v1", "/v1%2Fkv/a", "/v1/operations/none"} {
		checks = append(checks, routingCheck{method: "GET", target: target, status: []int{404}, anywhere: true})
	}
	for method, status := range map[string]int{"PATCH": 405, "TRACE": 405, "FOO": 501} {
		// HAProxy forwards these, and a node refuses them.
		checks = append(checks,
			routingCheck{
				method:  method,
				target:  "/v1/kv/method",
				key:     "method",
				status:  []int{status},
				outcome: wire.NotApplied,
			},
			routingCheck{
				method:   method,
				target:   "/v1/cluster",
				status:   []int{status},
				outcome:  wire.NotApplied,
				anywhere: true,
			})
	}
	checks = append(checks, routingCheck{method: "OPTIONS", target: "/v1/cluster", status: []int{204}, anywhere: true})
	checks = append(checks, routingCheck{
		method:   "CONNECT",
		target:   "kvorum:80",
		status:   []int{404},
		outcome:  wire.NotApplied,
		anywhere: true,
	})
	return append(checks, batchOfAllShards()...)
}

// batchOfAllShards returns a batch with a key of each shard, and the reads that check it.
func batchOfAllShards() []routingCheck {
	var lines strings.Builder
	var reads []routingCheck
	for shard := range wire.Shard(3) {
		key := keyOf(shard, "batch")
		fmt.Fprintf(&lines, `{"op":"put","key":%q,"value":"of a batch"}`+"\n", key)
		reads = append(reads, routingCheck{
			method: "GET",
			target: "/v1/kv/" + key,
			key:    key,
			status: []int{200},
			body:   "of a batch",
		})
	}
	batch := routingCheck{
		method:   "POST",
		target:   "/v1/batch",
		send:     lines.String(),
		status:   []int{200},
		outcome:  wire.Applied,
		anywhere: true,
	}
	return append([]routingCheck{batch}, reads...)
}

// reads reports whether HAProxy may send the check to any replica.
func (k routingCheck) reads() bool { return k.method == "GET" || k.method == "HEAD" }

// last returns the slot of the check's key and the shard that owns it.
func (k routingCheck) last() (slot, shard int) {
	slot = int(k.key[len(k.key)-1])
	return slot, slot % 3
}
