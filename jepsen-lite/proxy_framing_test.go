//go:build integration

package jepsenlite

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

// TestHostileRequestsDoNotPassHAProxy checks that a client cannot hide a request from HAProxy in
// the body of another one, and cannot block other clients.
func TestHostileRequestsDoNotPassHAProxy(t *testing.T) {
	t.Parallel()
	ctx := within(t, time.Minute)
	p := startHAProxyCluster(ctx, t, append(slowElections(), "--max-request-bytes=64MiB")...)
	t.Run("framing", func(t *testing.T) { bodiesAreNotExecuted(ctx, t, p.h) })
	t.Run("silent batches", func(t *testing.T) { silentBatchesDoNotBlockOthers(ctx, t, p.Cluster, p.h) })
}

// ambiguousRequests returns headers and bodies whose length two programs may interpret differently
// (request smuggling). %d is the length of the body. The body ends with a hidden request.
func ambiguousRequests() map[string]struct{ header, body string } {
	return map[string]struct{ header, body string }{
		"length and chunks":          {"Content-Length: %d\r\nTransfer-Encoding: chunked", "0\r\n\r\n"},
		"length and unknown coding":  {"Content-Length: %d\r\nTransfer-Encoding: xchunked", "0\r\n\r\n"},
		"length and list of codings": {"Content-Length: %d\r\nTransfer-Encoding: gzip, chunked", "0\r\n\r\n"},
		"length and coding twice": {
			"Content-Length: %d\r\nTransfer-Encoding: identity\r\nTransfer-Encoding: chunked", "0\r\n\r\n",
		},
		"length and coding after tab":  {"Content-Length: %d\r\nTransfer-Encoding: \x0bchunked", "0\r\n\r\n"},
		"length and coding after LF":   {"Content-Length: %d\r\nX: a\nTransfer-Encoding: chunked", "0\r\n\r\n"},
		"length and folded coding":     {"Content-Length: %d\r\nTransfer-Encoding:\r\n chunked", "0\r\n\r\n"},
		"two lengths":                  {"Content-Length: 0\r\nContent-Length: %d", ""},
		"list of lengths":              {"Content-Length: 0, %d", ""},
		"length with a sign":           {"Content-Length: +%d", ""},
		"length is for the next hop":   {"Connection: close, Content-Length\r\nContent-Length: %d", ""},
		"length, expects to be told":   {"Expect: 100-continue\r\nContent-Length: %d", ""},
		"chunk extension ends with LF": {"Transfer-Encoding: chunked", "1;a\nx\r\n0\r\n\r\n"},
		"chunk size with a prefix":     {"Transfer-Encoding: chunked", "0x1\r\nx\r\n0\r\n\r\n"},
		"chunk size above 64 bits":     {"Transfer-Encoding: chunked", "10000000000000001\r\nx\r\n0\r\n\r\n"},
		"upgrade to another protocol": {
			"Connection: upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: a\r\n" +
				"Content-Length: %d",
			"",
		},
		"upgrade to HTTP/2, not framed": {
			"Connection: upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: AAMAAABkAARAAAAAAAIAAAAA\r\n" +
				"Content-Length: %d",
			"",
		},
	}
}

// bodiesAreNotExecuted checks that the part of a request that HAProxy treats as its body is not
// executed as a separate request. Such a request would be in the log.
func bodiesAreNotExecuted(ctx context.Context, t *testing.T, h *cluster.HAProxy) {
	hidden := map[string]string{} // what was tried, by the path of the hidden request
	var all sync.WaitGroup
	for i, name := range slices.Sorted(maps.Keys(ambiguousRequests())) {
		trick := ambiguousRequests()[name]
		for _, line := range []string{"PUT /v1/kv/outer", "POST /v1/batch", "GET /v1/kv/outer"} {
			path := fmt.Sprintf("/v1/kv/hidden-%s-%d", strings.ToLower(line[:3]), i)
			what := line + ", " + name
			hidden[path] = what
			body := trick.body + "PUT " + path + " HTTP/1.1\r\nHost: kvorum\r\nContent-Length: 1\r\n\r\nx"
			header := strings.ReplaceAll(trick.header, "%d", fmt.Sprint(len(body)))
			all.Go(func() {
				err := sendAndListen(h.Front.API, line+" HTTP/1.1\r\nHost: kvorum\r\n"+header+"\r\n\r\n"+body)
				if err != nil {
					t.Errorf("%s: %v", what, err)
				}
			})
		}
	}
	all.Wait()
	log, err := h.Log()
	check(t, err)
	seen := map[string]bool{}
	for _, lines := range log {
		for _, line := range lines {
			seen[line.Path] = true
		}
	}
	known := 0
	for path, what := range hidden {
		reply, err := h.Front.Do(ctx, http.MethodGet, path, nil)
		check(t, err)
		if reply.Status == http.StatusNotFound {
			continue
		}
		if seen[path] {
			known++
		} else {
			t.Errorf("%s: the body was run as a request (%s), and HAProxy does not know of it", what, reply)
		}
	}
	t.Logf("%d requests hidden in bodies: %d of them HAProxy took for requests, too", len(hidden), known)
}

// sendAndListen sends text and reads until the other side closes the connection or sends nothing
// more after its reply.
func sendAndListen(address, text string) error {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return err
	}
	defer conn.Close()
	_, _ = io.WriteString(conn, text) // the connection may be closed before everything is sent
	buffer := make([]byte, 4096)
	for silence := 20 * time.Second; ; silence = 500 * time.Millisecond {
		if err := conn.SetReadDeadline(time.Now().Add(silence)); err != nil {
			return err
		}
		if _, err := conn.Read(buffer); err != nil {
			if silence > time.Second {
				return fmt.Errorf("no reply: %w", err)
			}
			return nil
		}
	}
}

// silentBatchesDoNotBlockOthers checks that connections which announce large batches but send
// nothing do not reserve memory.
func silentBatchesDoNotBlockOthers(ctx context.Context, t *testing.T, c *cluster.Cluster, h *cluster.HAProxy) {
	// Three nodes have 64 MiB each. If they reserved memory for the announced length, the large
	// batches would use most of it, and the small ones the rest.
	const silent, ofEachSize, largest = 70, 10, 16 << 20
	for i := range silent {
		conn, err := net.Dial("tcp", h.Front.API)
		check(t, err)
		defer conn.Close()
		_, err = fmt.Fprintf(conn, "POST /v1/batch HTTP/1.1\r\nHost: kvorum\r\nContent-Length: %d\r\n\r\n{",
			largest>>(i/ofEachSize))
		check(t, err)
	}
	check(t, cluster.WaitFor(ctx, "all batches to be at a node", func(ctx context.Context) error {
		there := 0
		for _, n := range c.Nodes {
			sessions, err := h.Sessions(ctx, "writes", n.Name)
			if err != nil {
				return err
			}
			there += sessions
		}
		if there < silent {
			return fmt.Errorf("%d of %d are", there, silent)
		}
		return nil
	}))
	value := strings.Repeat("x", 500_000)
	for i := range 30 {
		reply, err := h.Front.Put(ctx, keyOf(wire.Shard(i%3), "beside-silent-batches-"), value)
		check(t, err)
		if reply.Status != http.StatusOK && reply.Status != http.StatusCreated {
			t.Fatalf("write %d beside %d silent batches: %s", i, silent, reply)
		}
	}
}

// rawClient writes requests byte by byte, because net/http would correct or refuse the targets of
// these tests.
type rawClient struct {
	conn   net.Conn
	reader *bufio.Reader
}

func dialRaw(address string) (*rawClient, error) {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return nil, err
	}
	return &rawClient{conn, bufio.NewReader(conn)}, nil
}

func (c *rawClient) do(method, target, id, body string) (*cluster.Reply, error) {
	if err := c.conn.SetDeadline(time.Now().Add(20 * time.Second)); err != nil {
		return nil, err
	}
	_, err := fmt.Fprintf(c.conn, "%s %s HTTP/1.1\r\nHost: kvorum\r\n%s: %s\r\nContent-Length: %d\r\n\r\n%s",
		method, target, wire.HeaderRequestID, id, len(body), body)
	if err != nil {
		return nil, err
	}
	response, err := http.ReadResponse(c.reader, &http.Request{Method: method})
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	return &cluster.Reply{Status: response.StatusCode, Header: response.Header, Body: content}, err
}

// refusesWhatIsNoHTTP checks the replies to invalid HTTP. HAProxy's parser answers with a fixed
// page without an outcome, and forwards nothing.
func refusesWhatIsNoHTTP(t *testing.T, address string) {
	refused := func(method, target string) {
		t.Helper()
		client, err := dialRaw(address)
		check(t, err)
		defer client.conn.Close()
		reply, err := client.do(method, target, "bad", "v")
		if err != nil {
			t.Errorf("%s %.40q: %v", method, target, err)
			return
		}
		// HAProxy 2.6 replies with 400, newer versions with 414 or 431.
		if reply.Status != 400 && reply.Status != 414 && reply.Status != 431 {
			t.Errorf("%s %.40q: %s", method, target, reply)
		}
		if reply.Header.Get(wire.HeaderOutcome) != "" {
			t.Errorf("%s %.40q: %s has an outcome: haproxy/README.md says that it has none", method, target, reply)
		}
	}
	for _, target := range []string{
		"/v1/kv/a b", "/v1/kv/caf\xc3\xa9", "/v1/kv/a#b", "/v1/kv/a\tb", "/v1/kv/a\x7fb", "/v1/kv/a\x01",
		"/v1/kv/" + strings.Repeat("x", 20_000),
	} {
		refused("PUT", target)
	}
	for _, target := range []string{"/v1/kv/a", "kvorum", "other:80"} {
		refused("CONNECT", target)
	}
}

// wantProblem checks that the reply has a problem body that matches its status and outcome header.
func wantProblem(t *testing.T, reply *cluster.Reply, status int, outcome wire.Outcome) wire.Problem {
	t.Helper()
	var problem wire.Problem
	if err := json.Unmarshal(reply.Body, &problem); err != nil {
		t.Errorf("%s: no problem body: %v", reply, err)
	}
	_, known := wire.Codes[problem.Code]
	if reply.Status != status || problem.Status != status || reply.Outcome() != outcome || problem.Outcome != outcome ||
		!known || reply.Header.Get("Content-Type") != wire.ContentTypeProblem {
		t.Errorf("%s, headers %v: want %d %s", reply, reply.Header, status, outcome)
	}
	return problem
}
