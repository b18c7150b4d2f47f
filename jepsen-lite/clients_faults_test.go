//go:build integration

package jepsenlite

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// proxyStep treats one request in place of a node, to which it may pass the request.
type proxyStep func(w http.ResponseWriter, r *http.Request, node http.Handler)

// proxy returns the URL of an endpoint that takes one step for each request, and repeats the last.
func (t clientTest) proxy(steps ...proxyStep) string {
	target, err := url.Parse(t.cluster.Endpoints()[0])
	check(t.T, err)
	node := httputil.NewSingleHostReverseProxy(target)
	node.Transport, node.ErrorLog = &http.Transport{TLSClientConfig: t.cluster.TLS()}, log.New(io.Discard, "", 0)
	var requests atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		step := passOn
		if r.Method != http.MethodOptions && r.URL.Path != "/v1/cluster/table" {
			step = steps[min(int(requests.Add(1)), len(steps))-1]
		}
		step(w, r, node)
	}))
	t.Cleanup(func() { server.Config.Close() })
	return server.URL
}

func passOn(w http.ResponseWriter, r *http.Request, node http.Handler) { node.ServeHTTP(w, r) }

func loseReply(_ http.ResponseWriter, r *http.Request, node http.Handler) {
	node.ServeHTTP(httptest.NewRecorder(), r)
	panic(http.ErrAbortHandler)
}

func freeze(_ http.ResponseWriter, r *http.Request, _ http.Handler) {
	_, _ = io.Copy(io.Discard, r.Body) // only then the server notices a closed connection
	<-r.Context().Done()
}

func replyWith(status int, outcome wire.Outcome, body string) proxyStep {
	return func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
		w.Header().Set("Access-Control-Allow-Origin", "*")
		w.Header().Set("Access-Control-Expose-Headers", "*")
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set(wire.HeaderOutcome, string(outcome))
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	}
}

// refuseWith answers as a node does to a request with an idempotency key.
func refuseWith(code wire.Code) proxyStep {
	outcome := wire.Codes[code].Outcome
	if code.IsTemporary() {
		outcome = wire.Unknown
	}
	return replyWith(wire.Codes[code].Status, outcome, fmt.Sprintf(`{"code":%q,"detail":"by the test"}`, code))
}

func freezeAfter(body string) proxyStep {
	return func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		replyWith(200, wire.Applied, body)(w, r, node)
		w.(http.Flusher).Flush()
		freeze(w, r, node)
	}
}

func clientOutcomes(t clientTest) {
	const write, transaction = `increment "~a"`, `transact {"then":[{"op":"increment","key":"~a"}]}`
	refused := "!NotApplied "
	if t.inBrowser() { // it may have sent the request twice
		refused = "!UnknownOutcome "
	}
	try := func(steps ...proxyStep) remote { return t.connect(t.proxy(steps...)) }
	unknown, full := refuseWith(wire.CodeUnknownOutcome), refuseWith("disk-full")
	try(refuseWith("no-leader"), refuseWith("overloaded"), unknown, replyWith(502, "", ""), passOn).want(write, "%")
	try(refuseWith("transaction-conflict"), passOn).want(transaction, "true *")
	try(refuseWith("no-leader"), full).want(write, refused+"disk-full*")
	try(full).want(write+`, {"idempotencyKey":"used-before"}`, "!UnknownOutcome disk-full*")
	try(unknown, full).want(write, "!UnknownOutcome disk-full*")
	try(loseReply, full).want(write, "!UnknownOutcome disk-full*")
	try(loseReply, full).want(`get "~a"`, "!NotApplied disk-full*")
	try(refuseWith("token-needed")).await(write, "!NotApplied token-needed*")
	try(unknown, refuseWith("token-needed")).want(write, "!UnknownOutcome token-needed*")
	try(unknown, refuseWith("not-a-number")).want(write, "!NotApplied not-a-number*")
	try(unknown, refuseWith("not-a-number")).want(transaction, "!UnknownOutcome not-a-number*")
	try(replyWith(200, "", "1")).want(write, "!UnknownOutcome no-reply*")
	try(replyWith(404, "", "")).want(`get "~a"`, "!NotApplied no-reply*")
	t.connectWith("", 2*time.Second, "http://127.0.0.1:2").await(write, refused+"no-reply*")
	if t.inBrowser() { // a page cannot tell a closed port from a node that refuses its origin
		t.connectWith("", time.Second, "http://127.0.0.1:2").await(`get "~a"`, "!NotApplied no-reply*--allowed-hosts*")
	}
	t.connectWith("", 300*time.Millisecond, t.proxy(freeze)).await(write, "!UnknownOutcome no-reply*")

	// The client names the cluster that has answered first, so another one refuses.
	moved := try(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		w.Header().Set(wire.HeaderCluster, "0123456789abcdef")
		refuseWith("not-found")(w, r, node)
	}, passOn)
	moved.want(`get "~b"`, "null")
	moved.want(`put "~b", ""`, refused+"wrong-cluster*")
	t.connect().want(`get "~b"`, "null")
}

func clientLostReplies(t clientTest) {
	lossy := func() remote { return t.connect(t.proxy(loseReply), t.proxy(loseReply, passOn)) }
	lossy().want(`put "~a", "0", {"ifAbsent":true}`, "%")
	lossy().want(`increment "~a"`, "1")
	lossy().want(`transact {"then":[{"op":"increment","key":"~a"},{"op":"increment","key":"~b"}]}`,
		"true [~a=2@% ~b=1@%]")
	lossy().want(`transact {"then":[{"op":"get","key":"~a"}]}`, "true [~a=2@%]")
	key := t.connect(t.proxy(loseReply, refuseWith("disk-full"))).want(`increment "~a"`, "!UnknownOutcome * #*")
	lossy().want(`increment "~a", {"writeId":"`+key+`"}`, "3")
	lossy().want(`delete "~a"`, "true")

	// This shows that the checks above can fail: without its key, an increment counts twice.
	withoutKey := func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		r.Header.Del(wire.HeaderWriteID)
		loseReply(w, r, node)
	}
	if t.connect(t.proxy(withoutKey, withoutKey, passOn)).want(`increment "~a"`, "%") == "1" {
		t.Error("the lost attempts were not executed")
	}
}

func clientFrozenEndpoint(t clientTest) {
	var both sync.WaitGroup
	for key, frozen := range map[string]proxyStep{"before-reply": freeze, "within-reply": freezeAfter("7")} {
		// A client that comes back to the first endpoint gets a refusal.
		first, second := t.proxy(frozen, refuseWith("not-allowed")), t.proxy(replyWith(200, wire.Applied, "1"))
		kv := t.connectWith("", 14*time.Second, first, second)
		both.Go(func() {
			if sums := kv.call(`increment "~`+key+`"`) + kv.call(`increment "~`+key+`"`); sums != "11" {
				t.Errorf("%s: %s", key, sums)
			}
		})
	}
	// The watch must leave the first endpoint early, but then allow a longer silence.
	late := func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		replyWith(200, wire.Applied, sentReady)(w, r, node)
		w.(http.Flusher).Flush()
		time.Sleep(4500 * time.Millisecond) // the second attempt has 4 s
		fmt.Fprint(w, sentPut)
	}
	refuse := refuseWith("not-allowed")
	watch := t.connectWith("", 14*time.Second, t.proxy(freeze, refuse),
		t.proxy(late, refuse)).open(`watch {"prefix":"~"}`)
	watch.want("next", "ready #first")
	watch.want("next", "put *")
	watch.want("close", "null")
	both.Wait()
	if !t.inPython() {
		kv := t.connect(t.proxy(freeze))
		kv.want(`put "~a", "", {"signal":"0"}`, "!NotApplied aborted*")
		kv.want(`put "~a", "", {"signal":"100"}`, "!UnknownOutcome aborted*")
		kv.want(`get "~a", {"signal":"100"}`, "!NotApplied aborted*")
	}
}

func clientCutListing(t clientTest) {
	const row = `{"key":"x","value":"","revision":1}` + "\n"
	page := func(end string) proxyStep { return replyWith(200, wire.Applied, row+end) }
	failed := page(`{"complete":false,"count":1,"cursor":"c","problem":{"code":"no-leader","status":503}}` + "\n")
	t.connect().want(`put "~a", "1"`, "%")
	t.connect(t.proxy(page(""), page(`{"comp`), passOn)).want(`list "~"`, "[~a=1@%]")
	t.connect(t.proxy(failed, passOn)).want(`list "~", {"snapshot":true}`, "[~a=1@%]")
	t.connect(t.proxy(page(`{"complete":true,"count":1,"cursor":"c"}`+"\n"))).want(`list "~", {"snapshot":true}`,
		"!NotApplied *at most 100000*")
}

const (
	sentPut   = "event: put\ndata: {\"key\":\"x\",\"value\":\"\",\"revision\":1}\n\n"
	sentReady = "event: ready\nid: first\ndata: {}\n\n"
)

// byPosition chooses a step by the id after which a watch resumes.
func byPosition(steps map[string]proxyStep) proxyStep {
	return func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		step, found := steps[r.Header.Get("Last-Event-ID")]
		if !found {
			step = refuseWith(wire.CodeInvalidRequest)
		}
		step(w, r, node)
	}
}

func clientCutWatch(t clientTest) {
	stream := func(text string) proxyStep { return replyWith(200, wire.Applied, text) }
	gap := "event: end\ndata: {\"code\":\"watch-gap\"}\n\n"
	resume := byPosition(map[string]proxyStep{
		"first":     stream(sentReady + "id: heartbeat\n\nid: cut\n" + strings.TrimSuffix(sentPut, "\n")),
		"heartbeat": stream("id: second\n" + sentPut + "event: end\ndata: {\"code\":\"draining\"}\n\n"),
		"second":    refuseWith(wire.CodeWatchGap),
		"":          passOn,
	})
	for _, c := range []struct {
		options, first, want string
	}{
		{"", sentPut, "put,reset,ready"},
		{"", sentReady, "ready,put x=@1 #second,stale,reset,ready"},
		{"", sentReady + gap, "ready,reset,ready"},
		{`,"fromNow":true`, sentReady + gap, "ready,!NotApplied watch-gap"},
	} {
		watch := t.connect(t.proxy(stream(c.first), resume)).open(`watch {"prefix":"~"` + c.options + `}`)
		for event := range strings.SplitSeq(c.want, ",") {
			watch.want("next", event+"*")
		}
		watch.want("close", "null")
	}

	// These attempts take longer than the timeout of this client.
	down := refuseWith("no-leader")
	outage := t.proxy(stream(sentReady), down, down, down, down, down, down, down, down, resume)
	watch := t.connectWith("", 1500*time.Millisecond, outage).open(`watch {"prefix":"~"}`)
	watch.want("next", "ready #first")
	watch.want("next", "stale*")
	watch.want("next", "ready*")
	watch.want("next", "put x=@1 #second")
	watch.want("close", "null")
}

func clientSilentWatch(t clientTest) {
	next := byPosition(map[string]proxyStep{"first": freezeAfter(sentPut)})
	watch := t.connect(t.proxy(freezeAfter(sentReady)), t.proxy(next)).open(`watch {"prefix":"~"}`)
	watch.want("next", "ready #first")
	watch.want("next", "put *")
	watch.want("close", "null")
}

func clientLostLock(t clientTest) {
	var isFrozen atomic.Bool
	kv, unreliable := t.connect(), t.connect(t.proxy(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if isFrozen.Load() {
			freeze(w, r, node)
		} else {
			passOn(w, r, node)
		}
	}))
	kept, replaced := kv.open(`lock "~kept", {"ttlMs":6000}`), kv.open(`lock "~replaced", {"ttlMs":6000}`)
	cutOff := unreliable.open(`lock "~cut-off", {"ttlMs":6000}`)
	isFrozen.Store(true)
	kv.want(`put "~lock:replaced", "other"`, "%")
	replaced.await("lost", "true")
	replaced.want("release", "!LockLost *")
	kv.want(`get "~lock:replaced"`, "~lock:replaced=other@%")

	// When the key expires, its holder must know that the lock is lost.
	kv.await(`get "~lock:cut-off"`, "null")
	cutOff.want("lost", "true")
	isFrozen.Store(false)
	cutOff.want("release", "!LockLost *")
	kv.want(`count "~lock:kept"`, "1") // it is older, so it was renewed
	kept.want("release", "null")
}

// No renewal is due, so only the release can notice the loss.
func clientDeletedLock(t clientTest) {
	kv := t.connect()
	first := kv.open(`lock "~a", {"ttlMs":3600000}`)
	kv.want(`delete "~lock:a"`, "true")
	second := kv.open(`lock "~a", {"ttlMs":3600000}`)
	first.want("release", "!LockLost *")
	second.want("release", "null")
}

// The key is created, but the caller gets an error. The lock must not stay taken for an hour.
func clientFailedAcquire(t clientTest) {
	afterCreation := func(step proxyStep) remote {
		return t.connect(t.proxy(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
			if r.Method != http.MethodPut {
				passOn(w, r, node)
				return
			}
			node.ServeHTTP(httptest.NewRecorder(), r)
			step(w, r, node)
		}))
	}
	afterCreation(replyWith(200, "", "")).want(`lock "~a", {"ttlMs":3600000}`, "!UnknownOutcome *")
	t.connect().await(`get "~lock:a"`, "null")
	if !t.inPython() {
		afterCreation(freeze).want(`lock "~b", {"signal":"1000"}`, "!LockHeld *")
	}
}

func clientClosesWatchInOutage(t clientTest) {
	asked := make(chan struct{})
	notify := sync.OnceFunc(func() { close(asked) })
	watch := t.connect(t.proxy(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		notify()
		refuseWith("no-leader")(w, r, node)
	})).open(`watch {"prefix":"~"}`)
	go func() {
		<-asked
		watch.call("close")
	}()
	watch.want("next", "null")
}
