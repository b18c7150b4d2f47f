//go:build integration

package jepsenlite

import (
	"errors"
	"fmt"
	"io"
	"log"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/lock"
)

func clientKeys(t clientTest) {
	kv := t.connect()
	kv.want(`get "~a"`, "null")
	kv.want(`put "~a", "1", {"ifPresent":true}`, "!ConditionFailed *")
	first := kv.want(`put "~a", "1", {"ifAbsent":true,"ttlMs":7200000}`, "%")
	kv.want(`get "~a"`, "~a=1@"+first+"+2h")
	kv.want(`list "~"`, "[~a=1@"+first+"+2h]")
	kv.want(`put "~a", "2", {"ifAbsent":true}`, "!ConditionFailed *")
	kv.want(`put "~a", "", {"ifRevision":`+first+`}`, "%")
	kv.want(`delete "~a", {"ifRevision":`+first+`}`, "!ConditionFailed *")
	kv.want(`expire "~a", {"ifRevision":`+first+`}`, "!ConditionFailed *")
	day := time.Now().AddDate(1, 0, 0).Format(time.DateOnly)
	kv.want(`expire "~a", {"expiresAt":"`+day+`T18:00:00+02:00"}`, "%")
	kv.want(`get "~a"`, "~a=@%+"+day+"T16")
	kv.want(`list "~"`, "[~a=@%+"+day+"T16]")
	kv.want(`expire "~a"`, "%")
	kv.want(`get "~a"`, "~a=@%")
	kv.want(`delete "~a"`, "true")
	kv.want(`delete "~a"`, "false")
	kv.want(`expire "~a", {"ttlMs":1000}`, "null")
}

// clientMissingChecks passes the result of a failed lookup to each argument that adds a check.
func clientMissingChecks(t clientTest) {
	kv := t.connect()
	revision := kv.want(`put "~a", "1", {"ifAbsent":true,"ifRevision":"undefined"}`, "%")
	kv.want(`put "~a", "2", {"ifAbsent":true,"ifRevision":"undefined"}`, "!ConditionFailed *")
	for _, missing := range []string{`"undefined"`, "null"} {
		for _, call := range []string{
			`put "~a", "2", {"ifRevision":?}`,
			`put "~a", "2", {"ifPresent":true,"ifRevision":?}`,
			`put "~a", "2", {"idempotencyKey":?}`,
			`put "~a", "2", {"ifAbsent":?}`,
			`put "~a", "2", {"ifPresent":?}`,
			`delete "~a", {"ifRevision":?}`,
			`expire "~a", {"ttlMs":1000,"ifRevision":?}`,
			`expire "~a", {"ttlMs":?}`,
			`transact {"then":[{"op":"expiry","key":"~a","ttlMs":?}]}`,
			`watch {"key":"~a","after":?}`,
			`increment "~a", {"min":?}`,
			`increment "~a", {"max":?}`,
			`transact {"then":[{"op":"increment","key":"~a","min":?}]}`,
			`transact {"then":[{"op":"delete","key":"~a"}],"idempotencyKey":?}`,
		} {
			kv.want(strings.Replace(call, "?", missing, 1), "!*give it a value, or leave it out*")
		}
		kv.want(`transact {"compare":`+missing+`,"then":[{"op":"delete","key":"~a"}]}`, "!TypeError *")
		kv.want(`transact {"compare":[{"key":"~a","revision":`+missing+`}],"then":[{"op":"delete","key":"~a"}]}`, "!*")
	}
	kv.want(`put "~a", "2", {"idempotencyKey":""}`, "!*give it a value, or leave it out*")
	kv.want(`put "~a", "2", {"ifRevision":0}`, "!*is 0, which no key has*")
	kv.want(`put "~a", "2", {"ifAbsent":true,"ifRevision":3}`, "!*give only one condition")
	kv.want(`transact {"compares":[],"then":[{"op":"delete","key":"~a"}]}`, "!TypeError *compares*")
	revision = kv.want(`put "~a", "1", {"ifAbsent":false,"ifRevision":`+revision+`}`, "%")
	kv.want(`list null`, "!TypeError *")
	kv.want(`list "undefined"`, "!TypeError *")
	kv.want(`count "undefined"`, "!TypeError *")
	kv.want(`get "~a"`, "~a=1@"+revision)
}

func clientBytes(t clientTest) {
	kv := t.connect()
	var everyByte []byte
	for b := range 256 {
		everyByte = append(everyByte, byte(b))
	}
	for _, text := range []string{
		string(everyByte), "é/../a b+%41?#&/increment", "\ufeff\u0085\u2028😀\"revision\":1\n",
	} {
		key, value := fmt.Sprintf("0x%x", kv.prefix+text), fmt.Sprintf("0x%x", text)
		item := key + "=" + value + "@" + kv.want(fmt.Sprintf("put %q, %q", key, value), "%")
		stored, err := t.cluster.goClient.Get(t.Context(), kv.prefix+text)
		if err != nil || string(stored.Value) != text {
			t.Errorf("Go reads %q, %v; want %q", stored.Value, err, text)
		}
		kv.want(fmt.Sprintf("get %q", key), item)
		kv.want(fmt.Sprintf("list %q", key), "["+item+"]")
		kv.want(fmt.Sprintf(`transact {"compare":[{"key":%q,"value":%q}],"then":[{"op":"get","key":%[1]q}]}`,
			key, value), "true ["+item+"]")
		watch := kv.open(fmt.Sprintf(`watch {"key":%q}`, key))
		watch.want("next", "put "+item+" #*")
		watch.want("close", "null")
	}
	long := strings.Repeat("€", 50_000) // its characters are split between reads
	kv.want(`put "~long", "`+long+`"`, "%")
	for _, read := range []string{`get "~long"`, `list "~long"`} {
		if !strings.Contains(kv.call(read), fmt.Sprintf("=0x%x@", long)) {
			t.Errorf("%s gives another value", read)
		}
	}
	kv.want(`transact {"then":[{"op":"put","key":"..","value":"dots"}]}`, "true *")
	if t.inPython() {
		kv.want(`get ".."`, "..=dots@%")
	} else {
		kv.want(`get ".."`, "!TypeError *use a transaction")
	}
}

func clientNumbers(t clientTest) {
	kv := t.connect()
	kv.want(`increment "~a", {"by":"9223372036854775806n"}`, "9223372036854775806")
	kv.want(`increment "~a"`, "9223372036854775807")
	kv.want(`increment "~a"`, "!NotApplied number-out-of-range*")
	kv.want(`transact {"compare":[{"key":"~a","greater":"9223372036854775806n"}],"then":[{"op":"get","key":"~c"}]}`,
		"true [null]")
	kv.want(`transact {"compare":[{"key":"~a","less":"9223372036854775807n"}],"then":[{"op":"get","key":"~c"}]}`,
		"false []")
	kv.want(`increment "~b", {"by":-1,"min":0}`, "!NotApplied number-out-of-range*")
	kv.want(`increment "~b", {"max":0}`, "!NotApplied number-out-of-range*")
	kv.want(`increment "~b", {"by":0,"min":0,"max":0,"ttlMs":3600000}`, "0")
	revision := kv.want(`list "~b"`, "[~b=0@%+1h]")
	stored, err := t.cluster.goClient.Get(t.Context(), kv.prefix+"b")
	if err != nil || fmt.Sprint(stored.Revision) != revision || stored.Revision < 1<<52 {
		t.Errorf("revision %s; Go reads %d, %v", revision, stored.Revision, err)
	}
	kv.want(`transact {"compare":[{"key":"~b","revision":`+revision+`}],"then":[{"op":"get","key":"~c"}]}`,
		"true [null]")
	if !t.inPython() {
		kv.want(`increment "~b", {"by":9007199254740993}`, "!RangeError *use a bigint")
		kv.want(`increment "~b", 5`, "!TypeError *")
	}
}

func clientListings(t clientTest) {
	kv := t.connect()
	for _, key := range []string{"a", "b/1", "b/2", "c"} {
		kv.want(`put "~`+key+`", "v"`, "%")
	}
	for options, want := range map[string]string{
		`"pageSize":1`:                              "[~a=v@% ~b/1=v@% ~b/2=v@% ~c=v@%]",
		`"pageSize":2,"limit":3,"reverse":true`:     "[~c=v@% ~b/2=v@% ~b/1=v@%]",
		`"start":"~b/1","end":"~c","keysOnly":true`: "[~b/1=@% ~b/2=@%]",
		`"pageSize":1,"delimiter":"/"`:              "[~a=v@% ~b/... ~c=v@%]",
		`"pageSize":1,"snapshot":true`:              "[~a=v@% ~b/1=v@% ~b/2=v@% ~c=v@%]",
		`"limit":1,"snapshot":true`:                 "[~a=v@%]",
		`"limit":0`:                                 "[]",
		`"limit":-1`:                                "!NotApplied invalid-request*",
	} {
		kv.want(`list "~", {`+options+`}`, want)
	}
	kv.want(`count "~"`, "4")
	kv.want(`count "~", {"start":"~b","end":"~c","snapshot":true}`, "2")
}

func clientTransactions(t clientTest) {
	kv := t.connect()
	// On a slow machine a reply may be lost, and the results with it.
	kv.await(`transact {"then":[{"op":"put","key":"~a","value":"10"},{"op":"increment","key":"~b","by":0},`+
		`{"op":"get","key":"~c"}]}`,
		"true [~a=@% ~b=0@% null]")
	var transfers sync.WaitGroup
	for range 6 {
		transfers.Go(func() {
			if reply := kv.call(`transact {"compare":[{"key":"~a","greater":2}],
				"then":[{"op":"increment","key":"~a","by":-3},{"op":"increment","key":"~b","by":3}]}`); reply[0] ==
				'!' {
				t.Error(reply)
			}
		})
	}
	transfers.Wait()
	kv.want(`transact {"then":[{"op":"increment","key":"~a","by":-3,"min":0},{"op":"delete","key":"~b"}]}`,
		"!* number-out-of-range*")
	kv.want(
		`transact {"compare":[{"key":"~a","absent":true}],"else":[{"op":"get","key":"~a"},{"op":"get","key":"~b"}]}`,
		"false [~a=1@% ~b=9@%]")
	kv.want(`transact {"compare":[{"key":"~a","present":true}],"then":[{"op":"delete","key":"~a"},`+
		`{"op":"expiry","key":"~b","ttlMs":3600000}]}`, "true *")
	kv.want(`list "~"`, "[~b=9@%+1h]")
}

func clientRefusals(t clientTest) {
	kv := t.connect()
	kv.want(`new "kv1:8080"`, "!*http://host:port*")
	kv.want(`new "http://127.0.0.1.example.org", {"token":"t"}`, "!*not sent over plain HTTP*")
	kv.want(`new "http://kv1", {"timeoutMs":101000}`, "!*at most 100*")
	kv.want(`put "~a", 5`, "!TypeError keys and values are *")
	kv.want(`put "~\ud800", ""`, "!*Error *")
	kv.want(`put "~a", "", {"ifAbsend":true}`, "!*bsend*")
	kv.want(`delete ""`, "!* invalid-request*")
	kv.want(`get "`+strings.Repeat("k", 1025)+`"`, "!NotApplied key-too-long*")
	kv.want(`lock "~a", {"ttlMs":15}`, "!*at least*")
	if !t.inPython() {
		for _, call := range []string{
			`expire "~a", 5000`, `expire "~a", "2200-01-01T00:00:00Z"`, `put "~a", "", "2200-01-01T00:00:00Z"`,
			`list "~", 5`, `lock "~a", 5000`, `transact []`, `watch "~"`,
		} {
			kv.want(call, "!TypeError give options as an object*")
		}
	}
	stranger := t.connectWith("wrong", time.Minute, t.cluster.Endpoints()...)
	stranger.want(`get "~a"`, "!NotApplied token-needed*")
	stranger.open(`watch {"key":"~a"}`).want("next", "!NotApplied token-needed*")
	if !t.inBrowser() { // that of the tests accepts all certificates
		impostor := httptest.NewUnstartedServer(nil)
		impostor.Config.ErrorLog = log.New(io.Discard, "", 0)
		impostor.StartTLS()
		defer impostor.Close()
		t.connect(impostor.URL).want(`put "~a", ""`, "!NotApplied bad-certificate*kvorum secret ca*")
	}
}

func clientWatch(t clientTest) {
	kv := t.connect()
	kv.want(`put "~a", "1"`, "%")
	watch := kv.open(`watch {"prefix":"~","previous":true}`)
	watch.want("next", "put ~a=1@% #*")
	watch.want("next", "ready #*")
	kv.want(`delete "~a"`, "true")
	id := watch.want("next", "deleted ~a=@% ~a=1@% #*")
	waiting := make(chan string, 1)
	go func() { waiting <- watch.call("next") }()
	kv.want(`get "~a"`, "null") // time for the call to begin
	watch.want("close", "null")
	if reply := <-waiting; reply != "null" {
		t.Errorf("a closed watch gives %s", reply)
	}
	kv.want(`put "~a", "2", {"ttlMs":1}`, "%")
	resumed := kv.open(`watch {"prefix":"~","after":"` + id + `"}`)
	events := resumed.call("next") + resumed.call("next") + resumed.call("next") // one is ready
	if matchReply("*put ~a=2@*expired ~a=@*", events) == nil {
		t.Errorf("after %s: %s", id, events)
	}
	resumed.want("close", "null")
}

func clientLock(t clientTest) {
	kv := t.connect()
	for _, name := range []string{t.driver.name, kv.prefix + "a/b"} {
		inGo, err := lock.Acquire(t.Context(), t.cluster.goClient, name, lock.Options{TTL: time.Minute})
		check(t.T, err)
		kv.want(`lock "`+name+`", {"waitMs":0}`, "!LockHeld *")
		check(t.T, inGo.Release(t.Context()))

		held := kv.open(`lock "` + name + `", {"holder":"Ada"}`)
		if token, _ := strconv.ParseUint(held.want("token", "%"), 10, 64); token <= inGo.Token() {
			t.Errorf("token %d follows %d", token, inGo.Token())
		}
		_, err = lock.TryAcquire(t.Context(), t.cluster.goClient, name, lock.Options{})
		if !errors.Is(err, lock.ErrHeld) || !strings.HasSuffix(err.Error(), ": Ada") {
			t.Fatalf("Go tries a lock that is held: %v", err)
		}
		fenced := `transact {"compare":[` + held.call("condition") + `],"then":[{"op":"get","key":"~c"}]}`
		kv.want(fenced, "true [null]")
		held.want("release", "null")
		kv.want(fenced, "false []")
	}
}

func clientLockQueue(t clientTest) {
	kv := t.connect()
	kv.want(`put "~lock:a/queue/000000000007-first", "", {"ttlMs":3600000}`, "%")
	kv.want(`lock "~a", {"waitMs":0}`, "!LockHeld *") // although it is free
	acquired := make(chan string, 1)
	go func() { acquired <- kv.call(`lock "~a"`) }()
	kv.await(`count "~lock:a/queue/000000000008-"`, "1")
	inGo := make(chan error, 1)
	go func() {
		held, err := lock.Acquire(t.Context(), t.cluster.goClient, kv.prefix+"a", lock.Options{})
		if err == nil {
			err = held.Release(t.Context())
		}
		inGo <- err
	}()
	kv.await(`count "~lock:a/queue/000000000009-"`, "1")
	kv.want(`delete "~lock:a/queue/000000000007-first"`, "true")
	held := kv
	if held.id = <-acquired; len(inGo) > 0 {
		t.Error("Go has passed an earlier waiter")
	}
	held.want("release", "null")
	check(t.T, <-inGo)
	kv.want(`list "~"`, "[]")
}
