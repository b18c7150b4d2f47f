//go:build integration

package jepsenlite

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

// sendBeginning sends the beginning of a request. It expects a reply and then the end of the
// connection.
func sendBeginning(t *testing.T, address, part string) *cluster.Reply {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	check(t, err)
	defer conn.Close()
	check(t, conn.SetDeadline(time.Now().Add(30*time.Second)))
	_, err = io.WriteString(conn, part)
	check(t, err)
	reader := bufio.NewReader(conn)
	response, err := http.ReadResponse(reader, nil)
	check(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	check(t, err)
	// HAProxy must close the connection, because it cannot distinguish later bytes from the rest of
	// the request. (2.6 closes or resets it.)
	if rest, _ := io.ReadAll(reader); len(rest) > 0 {
		t.Errorf("after its reply to half a request HAProxy sends %q", rest)
	}
	return &cluster.Reply{Status: response.StatusCode, Header: response.Header, Body: body}
}

// TestIncompleteRequestsAreNotExecuted checks that a client that stops in the middle of a request
// gets a reply, and that no part of the request is executed.
func TestIncompleteRequestsAreNotExecuted(t *testing.T) {
	ctx := within(t, 90*time.Second)
	p := newHAProxyCluster(t, slowElections()...)
	// Shorter timeouts make the test faster. Their order must stay: the timeout for the client's
	// request is shorter than the one for the node's reply.
	check(t, p.h.Replace("timeout http-request 10s", "timeout http-request 1s"))
	check(t, p.h.Replace("wait-for-body time 10s", "wait-for-body time 1s"))
	check(t, p.h.Replace("timeout client 30s", "timeout client 2s"))
	check(t, p.h.Replace("timeout server 15s", "timeout server 3s"))
	p.start(ctx, t)
	head := func(key, more string) string {
		return "PUT /v1/kv/" + key + " HTTP/1.1\r\nHost: kvorum\r\nX-Request-Id: half-" + key + "\r\n" + more
	}
	for _, one := range []struct {
		name, key, part string
		want            func(t *testing.T, reply *cluster.Reply)
		// In the log this is the name of the frontend if no backend was selected. "": the line has
		// no request id.
		backend string
	}{
		// The parser of HAProxy replies with a fixed page. It selected no node, so nothing was
		// forwarded.
		{"half a request line", "line", "PUT /v1/kv/line HT", wantHAProxysOwnPage, ""},
		{"half a header", "header", head("header", "Content-Le"), wantHAProxysOwnPage, ""},
		{"half a body", "body", head("body", "Content-Length: 100\r\n\r\nhalf"), wantIncomplete, "api"},
		{"no body", "none", head("none", "Content-Length: 100\r\n\r\n"), wantIncomplete, "api"},
		{"half a chunk", "chunk", head("chunk", "Transfer-Encoding: chunked\r\n\r\n64\r\nhalf"), wantIncomplete, "api"},
		{
			"no last chunk",
			"chunks",
			head("chunks", "Transfer-Encoding: chunked\r\n\r\n4\r\nhalf\r\n"),
			wantIncomplete,
			"api",
		},
		// The request is larger than HAProxy's buffer, so the node has received a part of it. It
		// executes nothing before the request is complete. HAProxy 2.6 does not distinguish whether
		// the client or the node is slow, but 3.0 does.
		{
			"half a large body",
			"large",
			head("large", "Content-Length: 200000\r\n\r\n"+strings.Repeat("x", 100_000)),
			wantUnknownOrRefused,
			"writes",
		},
	} {
		t.Run(one.name, func(t *testing.T) {
			t.Parallel()
			one.want(t, sendBeginning(t, p.h.Front.API, one.part))
			if one.backend != "" {
				line := p.logLine(ctx, t, "half-"+one.key)
				if line.Backend != one.backend || (line.Server == "<NOSRV>") != (one.backend == "api") {
					t.Errorf("HAProxy's log says %+v, want backend %s", line, one.backend)
				}
			}
			if now, err := p.h.Front.Get(ctx, one.key); err != nil || now.Status != http.StatusNotFound {
				t.Errorf("%s, of which half was sent: %v %v", one.key, now, err)
			}
		})
	}
}

// wantHAProxysOwnPage checks for the page of HAProxy's parser. It has no outcome header. The test
// fails if a later version allows to add one.
func wantHAProxysOwnPage(t *testing.T, reply *cluster.Reply) {
	t.Helper()
	if reply.Status != http.StatusRequestTimeout || reply.Outcome() != "" ||
		!strings.Contains(string(reply.Body), "<html>") {
		t.Errorf("%s, headers %v: want HAProxy's built-in page, which bears no outcome", reply, reply.Header)
	}
}

func wantIncomplete(t *testing.T, reply *cluster.Reply) {
	t.Helper()
	wantProblem(t, reply, http.StatusRequestTimeout, wire.NotApplied)
}

func wantUnknownOrRefused(t *testing.T, reply *cluster.Reply) {
	t.Helper()
	if reply.Status == http.StatusBadRequest {
		wantProblem(t, reply, http.StatusBadRequest, wire.NotApplied)
		return
	}
	wantProblem(t, reply, http.StatusGatewayTimeout, wire.Unknown)
}

// logLine returns the single line of HAProxy's log about a request.
func (p *haproxyCluster) logLine(ctx context.Context, t *testing.T, id string) (line cluster.Access) {
	t.Helper()
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	check(t, cluster.WaitFor(ctx, "HAProxy's log", func(context.Context) error {
		log, err := p.h.Log()
		if err != nil || len(log[id]) != 1 {
			return errors.Join(err, fmt.Errorf("%d lines of request %s", len(log[id]), id))
		}
		line = log[id][0]
		return nil
	}))
	return line
}
