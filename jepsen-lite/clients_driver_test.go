//go:build integration

package jepsenlite

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/browsertest"
)

// clientDriver calls the client of another language through a program in testdata/clients. So each
// test is written once, and a history has one clock.
//
// A call is a method and its arguments in JSON, with the names of the JavaScript client:
//
//	increment "0xff00", {"by": "7n"}
//
// "0xff00" stands for bytes, and "7n" for a number of 64 bits. A reply is text. An item is
// KEY=VALUE@REVISION+EXPIRY, an event is KIND ITEM #ID, and an error is !CLASS CODE: DETAIL. The
// methods new, watch and lock reply with the id of an object, which takes further calls.
type clientDriver struct {
	name  string
	send  func(id, line string) (reply string)
	allow func(url string) // a browser may reach only the servers that the test has named
	calls atomic.Int64
}

func startProcessDriver(t *testing.T, name string, cmd *exec.Cmd) *clientDriver {
	in, err := cmd.StdinPipe()
	check(t, err)
	out, err := cmd.StdoutPipe()
	check(t, err)
	cmd.Stderr = t.Output()
	check(t, cmd.Start())
	var waiting sync.Map
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		var reply [2]string
		for replies := json.NewDecoder(out); replies.Decode(&reply) == nil; {
			caller, _ := waiting.LoadAndDelete(reply[0])
			caller.(chan string) <- reply[1]
		}
		_ = cmd.Wait() // the end of the test kills it
	}()
	t.Cleanup(func() { <-ended })
	return &clientDriver{name: name, allow: func(string) {}, send: func(id, line string) string {
		replied := make(chan string, 1)
		waiting.Store(id, replied)
		fmt.Fprintln(in, line)
		select {
		case reply := <-replied:
			return reply
		case <-ended:
			return "!the driver has ended"
		case <-time.After(2 * time.Minute):
			return "!the call hangs"
		}
	}}
}

// startBrowserDriver needs the URL of a server that has the files of the repository.
func startBrowserDriver(t *testing.T, files string) *clientDriver {
	browser := browsertest.Start(t)
	browser.Open(files + "/jepsen-lite/testdata/clients/")
	return &clientDriver{name: "chromium", allow: browser.Allow, send: func(_, line string) string {
		reply, err := browsertest.TryEval[string](browser, fmt.Sprintf("driver.answer(%q)", line))
		if err != nil {
			return "!" + err.Error()
		}
		return reply
	}}
}

// remote is a client, a watch or a lock in a driver.
type remote struct {
	t      *testing.T
	driver *clientDriver
	id     string
	prefix string // of the keys of this test; it is written as ~ in calls and replies
}

// call may be used by several goroutines.
func (r remote) call(call string) string {
	method, args, _ := strings.Cut(strings.NewReplacer("~", r.prefix, "\n", "").Replace(call), " ")
	id := strconv.FormatInt(r.driver.calls.Add(1), 10)
	line := fmt.Sprintf(`{"id":%q,"target":%q,"method":%q,"args":[%s]}`, id, r.id, method, args)
	return strings.ReplaceAll(r.driver.send(id, line), r.prefix, "~")
}

// want makes a call and checks its reply. In the pattern, % is a number and * is any text. It
// returns what the last of these has matched.
func (r remote) want(call, pattern string) string {
	r.t.Helper()
	reply := r.call(call)
	found := matchReply(pattern, reply)
	if found == nil {
		r.t.Fatalf("%.300s\n got %.500s\nwant %.500s", call, reply, pattern)
	}
	return found[len(found)-1]
}

// open makes a call that returns an object.
func (r remote) open(call string) remote {
	r.t.Helper()
	r.id = r.want(call, "%")
	return r
}

func matchReply(pattern, reply string) []string {
	expression := strings.NewReplacer("%", `(\d+)`, `\*`, "(.*)").Replace(regexp.QuoteMeta(pattern))
	return regexp.MustCompile("(?s)^" + expression + "$").FindStringSubmatch(reply)
}
