//go:build !wasip1

package network

import (
	"context"
	"net"
	"strings"
	"syscall"
	"time"
)

// Two mechanisms detect a peer that has vanished without closing its connection. TCP keep-alive
// probes an idle connection, and closes it after about 15 s. It sends no probes while data is
// unacknowledged; on Linux, the acknowledgement timeouts below cover that case. Those timeouts also
// expire for a live peer that does not read. The timeout of accepted connections is therefore
// longer, because a client is allowed to leave a reply unread for 30 s. On these connections,
// keep-alive also waits for the longer timeout before it gives up.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: 5 * time.Second, Count: 2}

const (
	dialedAckTimeout   = 15 * time.Second
	acceptedAckTimeout = 30 * time.Second
)

// control is called with each new socket, before it is bound or connected.
type control func(network, address string, raw syscall.RawConn) error

func listen(ctx context.Context, address string) (net.Listener, error) {
	lc := net.ListenConfig{KeepAliveConfig: keepAlive, Control: limitUnacknowledged(acceptedAckTimeout)}
	return lc.Listen(ctx, "tcp", address)
}

func dial(ctx context.Context, address string) (net.Conn, error) {
	d := net.Dialer{KeepAliveConfig: keepAlive}
	if path, local := strings.CutPrefix(address, "unix:"); local {
		return d.DialContext(ctx, "unix", path)
	}
	d.Control = limitUnacknowledged(dialedAckTimeout)
	return d.DialContext(ctx, "tcp", address)
}

func lookupHost(ctx context.Context, host string) ([]string, error) {
	return net.DefaultResolver.LookupHost(ctx, host)
}
