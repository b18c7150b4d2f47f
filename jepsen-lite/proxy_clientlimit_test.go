//go:build integration

package jepsenlite

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

// TestHAProxyLimitsTheConnectionsOfOneClient needs no running node: HAProxy itself answers
// /metrics.
func TestHAProxyLimitsTheConnectionsOfOneClient(t *testing.T) {
	t.Parallel()
	ctx := within(t, time.Minute)
	h := newHAProxy(t, newCluster(t, 1, 1))
	h.SetEnv("KVORUM_LB_CLIENT_CONNECTIONS=3")
	check(t, h.Start())
	var held []net.Conn
	t.Cleanup(func() {
		for _, conn := range held {
			conn.Close()
		}
	})
	// hold opens a connection from 127.0.0.host, and leaves it open after one reply.
	hold := func(ctx context.Context, host byte) error {
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, host)}}
		conn, err := dialer.DialContext(ctx, "tcp", h.Front.API)
		if err != nil {
			return err
		}
		held = append(held, conn)
		_, _ = io.WriteString(conn, "GET /metrics HTTP/1.1\r\nHost: a\r\n\r\n") // the read fails, too
		_, err = http.ReadResponse(bufio.NewReader(conn), nil)
		return err
	}
	holdSoon := func(ctx context.Context) error { return hold(ctx, 2) }
	check(t, cluster.WaitFor(ctx, "HAProxy", holdSoon))
	check(t, hold(ctx, 2))
	check(t, hold(ctx, 2))
	if hold(ctx, 2) == nil {
		t.Error("the fourth connection of one client is served")
	}
	check(t, hold(ctx, 3))
	held[0].Close()
	check(t, cluster.WaitFor(ctx, "the place of a closed connection", holdSoon))
}
