package httpapi

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// FuzzBatchLine: a line never yields a key or value that the client has not written.
func FuzzBatchLine(f *testing.F) {
	for _, line := range []string{
		`{"op":"put","key":"k","value":"v"}`, `{"op":"get","key_base64":"/w=="}`,
		`{"op":"delete","key":"\ud83d\ude00"}`, `{"op":"put","key":"\ud83d","value":""}`, `{`, "\xff", `null`, `[]`,
	} {
		f.Add([]byte(line))
	}
	f.Fuzz(func(t *testing.T, line []byte) {
		item := parseBatchLine(line, 1<<20)
		if item.Err != nil {
			if code := wire.AsError(item.Err).Code; wire.Codes[code].Outcome != wire.NotApplied {
				t.Fatalf("%q is refused with %s", line, code)
			}
			return
		}
		if len(item.Request.Key) == 0 || len(item.Request.Key) > wire.MaxKeyBytes {
			t.Fatalf("%q has a key of %d bytes", line, len(item.Request.Key))
		}
		if !utf8.Valid(line) {
			t.Fatalf("%q is no text, but was taken", line)
		}
	})
}

// FuzzRequest: the key is the decoded path, and an invalid request is refused as not applied.
func FuzzRequest(f *testing.F) {
	f.Add("PUT", "a%2Fb", "", `"1"`, "", "key")
	f.Add("GET", "..", "consistency=bounded&max_stale=1s", "", `*`, "")
	f.Add("HEAD", "%00//", "consistency=stale", `W/"1"`, `"1","2"`, "\x00")
	f.Add("POST", "a/increment/increment", "by=-5&ttl=1m", "", "", "")
	f.Add("POST", "%2Fexpiry/expiry", "ttl=none", "*", "", "")
	f.Fuzz(func(t *testing.T, method, path, query, match, noneMatch, idempotency string) {
		target, err := url.ParseRequestURI(wire.PathKey + path + "?" + query)
		if err != nil {
			return
		}
		r := &http.Request{Method: method, URL: target, Header: http.Header{}}
		for name, value := range map[string]string{
			"If-Match":                match,
			"If-None-Match":           noneMatch,
			wire.HeaderIdempotencyKey: idempotency,
		} {
			if value != "" {
				r.Header[name] = []string{value}
			}
		}
		req, err := parseRequest(r)
		if err != nil {
			if wire.AsError(err).Outcome() != wire.NotApplied {
				t.Fatalf("refused with %v", err)
			}
			return
		}
		key := string(req.Key)
		if method == http.MethodPost {
			key += "/" + req.Operation.String()
		}
		if key != target.Path[len(wire.PathKey):] {
			t.Fatalf("the key of %q is %q", target, req.Key)
		}
		if req.TTL != 0 &&
			(req.TTL < wire.MinTTL || req.TTL > wire.MaxTTL || req.Operation.Reads() || req.Operation == kv.Delete) {
			t.Fatalf("%s %q has a time to live of %s", method, target, req.TTL)
		}
		if req.Condition == store.IfRevision && req.Revision != kv.NoRevision &&
			!strings.Contains(match, `"`+uintText(uint64(req.Revision))+`"`) {
			t.Fatalf("If-Match %q became revision %d", match, req.Revision)
		}
		if !req.Operation.Reads() && match+noneMatch != "" && req.Condition == store.Always {
			t.Fatalf("If-Match %q, If-None-Match %q: an unconditional write", match, noneMatch)
		}
	})
}

func TestExpiryAndIncrementAreParsed(t *testing.T) {
	const day = 24 * time.Hour
	for text, want := range map[string]kv.Request{
		"PUT k":                                    {Operation: kv.Put},
		"PUT k?ttl=30s":                            {Operation: kv.Put, TTL: 30 * time.Second},
		"PUT k?ttl=1ms":                            {Operation: kv.Put, TTL: time.Millisecond},
		"PUT k?ttl=1.5ms":                          {Operation: kv.Put, TTL: 2 * time.Millisecond},
		"PUT k?ttl=87600h":                         {Operation: kv.Put, TTL: 3650 * day},
		"PUT k?ttl=7d":                             {Operation: kv.Put, TTL: 7 * day},
		"POST k/expiry":                            {},
		"POST k/expiry?ttl=":                       {},
		"POST k/expiry?ttl=none":                   {Operation: kv.SetExpiry},
		"POST k/expiry?ttl=1h30m":                  {Operation: kv.SetExpiry, TTL: 90 * time.Minute},
		"POST k/increment":                         {Operation: kv.Increment, Step: 1},
		"POST k/increment?by=0":                    {Operation: kv.Increment},
		"POST k/increment?by=-7&ttl=5s":            {Operation: kv.Increment, Step: -7, TTL: 5 * time.Second},
		"POST k/increment?by=%2B7":                 {Operation: kv.Increment, Step: 7},
		"PUT k?ttl=0s":                             {},
		"PUT k?ttl=-1s":                            {},
		"PUT k?ttl=999us":                          {},
		"PUT k?ttl=87601h":                         {},
		"PUT k?ttl=30":                             {},
		"PUT k?ttl=none":                           {},
		"PUT k?ttl=":                               {},
		"PUT k?ttl=1s&ttl=2s":                      {},
		"PUT k?by=1":                               {},
		"DELETE k?ttl=1s":                          {},
		"GET k?ttl=1s":                             {},
		"POST k/increment?by=":                     {},
		"POST k/increment?by=1e3":                  {},
		"POST k/increment?by=-9223372036854775809": {},
		"POST k/increment?ttl=none":                {},
		"POST k/increment?min=2&max=1":             {},
		"POST k/increment?min=":                    {},
		"POST k/increment?max=1.5":                 {},
		"PUT k?max=1":                              {},
		"PUT k?ttl=3651d":                          {},
		"POST k/expiry?ttl=1s&by=1":                {},
		"POST k":                                   {},
		"POST k/incr":                              {},
		"POST k/increment/":                        {},
		"POST increment":                           {},
		"POST /increment?by=1":                     {},
	} {
		method, path, _ := strings.Cut(text, " ")
		target, err := url.ParseRequestURI(wire.PathKey + path)
		if err != nil {
			t.Fatal(err)
		}
		got, err := parseRequest(&http.Request{Method: method, URL: target})
		if want.Operation == kv.Get { // the zero value stands for a refusal
			if err == nil || wire.AsError(err).Outcome() != wire.NotApplied {
				t.Errorf("%s was taken: %+v, %v", text, got, err)
			}
			continue
		}
		if err != nil || string(got.Key) != "k" || got.Operation != want.Operation || got.TTL != want.TTL ||
			got.Step != want.Step {
			t.Errorf("%s: %+v, %v, want %+v", text, got, err, want)
		}
	}
}

func uintText(v uint64) string {
	var f headerValues
	return f.values(f.uint(nil, v), 0)[0]
}

// TestHeaderValuesAreIndependent: all header values of a reply share one string and one slice, but
// appending to one does not change another.
func TestHeaderValuesAreIndependent(t *testing.T) {
	w := httptest.NewRecorder()
	reply := kv.Reply{
		Outcome:  wire.Applied,
		Revision: 12,
		Size:     httpio.BufferedBytes + 1,
		Receipt: wire.Receipt{
			Node:        "n",
			Shard:       1,
			Epoch:       2,
			Term:        3,
			Index:       4,
			Consistency: wire.Linearizable,
			AtLeader:    true,
		},
	}
	writeSuccess(w.Header(), &reply, &kv.Request{})
	want := map[string]string{
		wire.HeaderNode:        "n",
		wire.HeaderShard:       "1",
		wire.HeaderEpoch:       "2",
		wire.HeaderTerm:        "3",
		wire.HeaderIndex:       "4",
		wire.HeaderConsistency: "linearizable; leader",
		"Etag":                 `"12"`,
		"Content-Length":       strconv.Itoa(httpio.BufferedBytes + 1),
		"Content-Type":         "application/octet-stream",
	}
	for name := range want {
		w.Header().Add(name, "more")
	}
	for name, value := range want {
		if got := w.Header()[name]; len(got) != 2 || got[0] != value {
			t.Errorf("%s is %q, want %q", name, got, value)
		}
	}
	again := http.Header{}
	writeSuccess(again, &reply, &kv.Request{})
	if again.Get("Content-Type") != "application/octet-stream" {
		t.Errorf("a shared value was changed: %q", again)
	}
}

// A write can stay in the queue of a leader after its request has ended. The queue counts only its
// key and value, so they must not keep the whole body alive.
func TestWriteOfABatchSharesNoMemoryWithTheBody(t *testing.T) {
	for text, value := range map[string]string{
		`{"op":"put","key":"k","value":"v"}`: "v",
		`{"op":"delete","key":"k"}`:          "",
	} {
		line := []byte(text)
		item := parseBatchLine(line, 1)
		clear(line)
		if got := item.Request; item.Err != nil || string(got.Key) != "k" || string(got.Value) != value {
			t.Errorf("%s: key %q, value %q, %v", text, got.Key, got.Value, item.Err)
		}
	}
}
