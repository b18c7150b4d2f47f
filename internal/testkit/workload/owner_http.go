package workload

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// The steps in this file send raw HTTP requests, to test behavior that the Go client does not offer
// or that it hides.

func pathOf(key string) string { return wire.PathKey + url.PathEscape(key) }

func tagOf(revision uint64) string { return fmt.Sprintf(`"%d"`, revision) }

// httpRead holds the request headers of a read, and the reply that the read must get.
type httpRead struct {
	header []string
	status int
	body   string
}

func (o *owner) drawRead(v version) httpRead {
	value, tag, other := string(v.value), tagOf(v.revision), tagOf(v.revision+1)
	if !v.isPresent() {
		return oneOf(o.random, httpRead{header: []string{"If-Match", "*"}, status: 412}, httpRead{
			header: []string{"If-None-Match", "*"},
			status: 404,
		})
	}
	reads := []httpRead{
		{[]string{"If-Match", other + ", " + tag}, 200, value},
		{[]string{"If-Match", other + ", W/" + tag}, 412, ""},
		{[]string{"If-None-Match", other + ", W/" + tag}, 304, ""},
		{[]string{"If-None-Match", other}, 200, value},
		{[]string{"If-Match", other, "If-None-Match", tag}, 412, ""},
	}
	return oneOf(o.random, reads...)
}

func (o *owner) readByHTTP() {
	k, method := o.drawKeys(1)[0], oneOf(o.random, "GET", "GET", "GET", "HEAD")
	v := k.now()
	want := o.drawRead(v)
	request := httpRequest{method: method, target: pathOf(k.name), header: want.header}
	got := o.request(request)
	if !got.isFinal() || k.mayExpireBy(time.Now()) || (v.isPresent() && v.revision == 0) {
		return
	}
	o.succeeded(ReadByHTTP)
	hasBody := got.body == want.body ||
		(method == http.MethodHead && got.header.Get("Content-Length") == strconv.Itoa(len(want.body)))
	if got.status != want.status || (got.status < 400 && (!hasBody || got.header.Get("ETag") != tagOf(v.revision))) {
		o.Broken(ConditionalRead.errorf("%s got %s with %v; the key is %s, so want %d %.30q",
			request, got, got.header, v, want.status, want.body))
	}
}

// writeByHTTP sends each kind of write with a condition in a header. Unlike the Go client it makes
// only one attempt.
func (o *owner) writeByHTTP() {
	k, called := o.drawKeys(1)[0], time.Now()
	op, revision := wire.BatchOperation{Op: "put", Key: []byte(k.name), Value: o.drawValue()}, o.drawRevision(k)
	request := httpRequest{method: "PUT", target: pathOf(k.name), body: string(op.Value)}
	switch o.random.IntN(5) {
	case 0:
		op.Op, request = "delete", httpRequest{method: "DELETE", target: request.target}
	case 1:
		op.Op, op.By, request = "increment", 1, httpRequest{method: "POST", target: request.target + "/increment"}
	case 2:
		op.Op, request = "expiry", httpRequest{method: "POST", target: request.target + "/expiry?ttl=none"}
	}
	if o.random.IntN(3) > 0 {
		request.header, op.IfRevision = []string{"If-Match", tagOf(revision)}, &revision
	} else {
		request.header, op.IfAbsent = []string{"If-None-Match", "*"}, true
	}
	got := o.request(request)
	r := result{outcome: wire.Outcome(got.header.Get(wire.HeaderOutcome)), status: got.status, code: got.problem.Code}
	r.Value, r.Revision = []byte(got.body), got.problem.Revision
	if r.code == "" {
		r.Revision, _ = strconv.ParseUint(strings.Trim(got.header.Get("ETag"), `"`), 10, 64) // apply checks it
	}
	if isUnexpectedCode(r.code) {
		o.Broken(ValidRequest.errorf("%s got %s", request, got))
	}
	o.report(k.apply(WriteResult, op, r, called))
}

// deleteAsPrefix deletes a key by a prefix delete. The key must not be a prefix of any other key.
// Unlike the Go client, deleteAsPrefix makes only one attempt, so the delete takes effect at a
// single moment.
func (o *owner) deleteAsPrefix(k *ownedKey) judgment {
	called := time.Now()
	got := o.request(httpRequest{method: "DELETE", target: "/v1/kv?prefix=" + url.QueryEscape(k.name)})
	var reply wire.PrefixDeleted
	r := result{outcome: wire.Unknown}
	if json.Unmarshal([]byte(got.body), &reply) == nil && reply.Complete {
		if r.outcome = wire.Applied; reply.Deleted != 1 {
			r.code = wire.CodeNotFound
		}
	}
	return func() error {
		return k.apply(PrefixDelete, wire.BatchOperation{Op: "delete", Key: []byte(k.name)}, r, called)
	}
}

// listByHTTP lists the keys, and reads each page from a random node. It uses raw HTTP because the
// Go client would hide a key that is returned twice.
func (o *owner) listByHTTP() {
	limit := 1 + o.random.IntN(8)
	query := url.Values{"prefix": {o.prefix}, "limit": {strconv.Itoa(limit)}}
	options := client.ListOptions{Prefix: o.prefix, Consistency: wire.Linearizable}
	var items []client.Item
	for range 4 {
		request := httpRequest{method: "GET", target: "/v1/kv?" + query.Encode()}
		got := o.requestAt(oneOf(o.random, o.Endpoints...), o.Token, request)
		page, end, err := parsePage(got.body)
		if !got.isFinal() || end.Problem != nil {
			return
		}
		if err != nil || !end.Complete || end.Count != len(page) || len(page) > limit {
			o.Broken(ListingExact.errorf("%s got %s with %d keys and the end %+v", request, got, len(page), end))
			return
		}
		items = append(items, page...)
		if options.Limit = len(items); end.Cursor == "" {
			options.Limit = 0
			break
		}
		query.Set("cursor", end.Cursor)
	}
	o.report(o.compareItems(ListingExact, options, items))
}

func parsePage(body string) (items []client.Item, end wire.End, err error) {
	lines := strings.Split(strings.TrimSuffix(body, "\n"), "\n")
	for _, line := range lines[:len(lines)-1] {
		var e wire.Entry
		if err := json.Unmarshal([]byte(line), &e); err != nil {
			return nil, end, err
		}
		items = append(items, itemOf(e))
	}
	err = json.Unmarshal([]byte(lines[len(lines)-1]), &end)
	return items, end, err
}

// sendInvalid sends a request that must be refused. Later reads notice if it had an effect.
func (o *owner) sendInvalid() {
	path := pathOf(o.drawKeys(1)[0].name)
	put := fmt.Sprintf(`{"op":"put","key":"%sinvalid","value":"x"}`, o.prefix)
	comparison := fmt.Sprintf(`{"key":"%sinvalid","absent":true}`, o.prefix)
	request := oneOf(o.random,
		httpRequest{method: "PUT", target: pathOf(o.prefix + strings.Repeat("k", wire.MaxKeyBytes+1-len(o.prefix)))},
		httpRequest{
			method: "PUT",
			target: path + oneOf(o.random, "?ttl=0s", "?ttl=-1s", "?ttl=1h&expires_at=2100-01-01T00:00:00Z", "?tll=1h"),
		},
		httpRequest{method: "PUT", target: path, header: []string{"If-Match", oneOf(o.random, "", "4", `"1", "2"`)}},
		httpRequest{method: "PUT", target: path, header: []string{"If-None-Match", `"1"`}},
		httpRequest{
			method: "PUT",
			target: path,
			header: []string{wire.HeaderCluster, "0123456789abcdef0123456789abcdef"},
		},
		httpRequest{
			method: "PUT",
			target: path,
			header: []string{"Origin", "https://other.example", "Sec-Fetch-Site", "cross-site"},
		},
		httpRequest{method: "POST", target: path + oneOf(o.random, "/increment?by=1.5", "/expiry")},
		httpRequest{method: "DELETE", target: oneOf(o.random, "/v1/kv", "/v1/kv?prefix=")},
		httpRequest{
			method: "GET",
			target: "/v1/kv?" + oneOf(o.random, "cursor=AAAA", "limit=-1", "consistency=bounded"),
		},
		httpRequest{method: "POST", target: "/v1/txn", body: `{"then":[` + put + "," + put + `]}`},
		httpRequest{method: "POST", target: "/v1/txn", body: `{"comparisons":[],"then":[` + put + `]}`},
		httpRequest{
			method: "POST",
			target: "/v1/txn",
			body: `{"compare":[` + strings.Repeat(comparison+",", wire.MaxTransactionKeys-1) + comparison +
				`],"then":[` + put + `]}`,
		})
	if got := o.request(request); got.isFinal() && got.problem.Outcome != wire.NotApplied {
		o.Broken(InvalidRequest.errorf("%s got %s", request, got))
	}
}
