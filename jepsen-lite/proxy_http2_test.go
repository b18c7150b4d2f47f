//go:build integration

package jepsenlite

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/process"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

// TestHAProxySpeaksHTTP1Only checks that HTTP/2 with prior knowledge gets no HTTP/2 reply.
func TestHAProxySpeaksHTTP1Only(t *testing.T) {
	t.Parallel()
	ctx := within(t, 20*time.Second)
	h := newHAProxy(t, newCluster(t, 3, 3))
	check(t, h.Start())
	check(t, cluster.WaitFor(ctx, "HAProxy", func(ctx context.Context) error {
		_, err := h.Pid(ctx)
		return err
	}))
	w := newCountingWriters("http://"+h.Front.API, 1, 0).writers[0]
	// The reply is sometimes lost, see increment.
	check(t, cluster.WaitFor(ctx, "HTTP/2 to be answered as HTTP/1.1", func(ctx context.Context) error {
		status, protocol, _, _ := w.increment(ctx, newHTTPClient(http2Only), "a", "v")
		if protocol != "" {
			t.Errorf("a write in HTTP/2 is answered: %s %s", protocol, status)
		}
		if status != answeredInHTTP1 {
			return errors.New(status)
		}
		return nil
	}))
	for _, s := range []httpVersion{http1, eitherHTTP} { // no node runs, so HAProxy replies itself
		if status, protocol, outcome, _ := w.increment(ctx, newHTTPClient(s), "a", "v"); protocol != "HTTP/1.1" {
			t.Errorf("a client of kind %d gets %s %s %s, want HTTP/1.1", s, status, protocol, outcome)
		}
	}
	conn, err := net.Dial("tcp", h.Front.API)
	check(t, err)
	defer conn.Close()
	check(t, conn.SetDeadline(time.Now().Add(10*time.Second)))
	_, err = conn.Write([]byte("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04\x00\x00\x00\x00\x00"))
	check(t, err)
	answer := make([]byte, 16)
	if n, _ := conn.Read(answer); !strings.HasPrefix("HTTP/1.1 400 Bad", string(answer[:n])) {
		t.Errorf("the HTTP/2 preface is answered by %q, want HTTP/1.1 400 or the end of the connection", answer[:n])
	}
}

// TestHAProxyOffersNoHTTP2OverTLS checks both sides: HAProxy does not accept a client's offer of
// HTTP/2, and makes no such offer to a node, which would accept it.
func TestHAProxyOffersNoHTTP2OverTLS(t *testing.T) {
	t.Parallel()
	ctx := within(t, 20*time.Second)
	node := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Protocol-Of-Node", r.Proto)
	}))
	node.EnableHTTP2 = true
	node.TLS = &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
	node.StartTLS()
	defer node.Close()

	var block process.PortBlock
	defer block.Close()
	ports, err := block.Take(1)
	check(t, err)
	address := process.Loopback(ports[0])
	file, authority := certificateFor(t, "127.0.0.1")
	h := newHAProxy(t, newCluster(t, 3, 3))
	h.SetEnv("KVORUM_LB_CERT="+file, "KVORUM_LB_TLS="+address, "KVORUM_LB_NODE="+node.Listener.Addr().String())
	check(t, h.Replace("default-server check", "default-server check ssl verify none"))
	check(t, h.Start())

	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: authority}, ForceAttemptHTTP2: true}
	defer transport.CloseIdleConnections()
	check(t, cluster.WaitFor(ctx, "a reply of the node", func(ctx context.Context) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodPut, "https://"+address+"/v1/kv/k", nil)
		check(t, err)
		reply, err := transport.RoundTrip(request)
		if err != nil {
			return err
		}
		defer reply.Body.Close()
		if reply.StatusCode != http.StatusOK {
			return errors.New(reply.Status)
		}
		if ofNode := reply.Header.Get("Protocol-Of-Node"); reply.Proto != "HTTP/1.1" || ofNode != "HTTP/1.1" {
			t.Errorf("HAProxy speaks %s with the client and %s with the node", reply.Proto, ofNode)
		}
		return nil
	}))
}
