package client

import (
	"context"
	"errors"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/internal/watchdog"
	"github.com/kvorum/kvorum/client/wire"
)

// The rules are under "Connections" in DESIGN.md.

// minSilence is how long a request must have waited before a caller who gives up makes the
// request's connection suspect. Without it, very short deadlines would keep closing connections.
const minSilence = 100 * time.Millisecond

// connections bounds the requests in flight, and holds the connections to each address.
type connections struct {
	config *Config

	mu     sync.Mutex                 // guards the fields below
	pools  map[string]*http.Transport // by host:port
	lanes  map[lane]chan struct{}     // each channel holds one element for each request in flight
	closed bool
}

// lane is a group of requests that share one limit. There are many lanes, so that requests that
// wait for a failed shard, or a flood of one operation, cannot delay a lock's renewal.
type lane struct {
	address   string
	operation string
	write     bool
	shard     int // or unknownShard
}

func newConnections(config *Config) *connections {
	return &connections{config: config, pools: map[string]*http.Transport{}, lanes: map[lane]chan struct{}{}}
}

// laneOf returns the lane of r at an address. table may be nil.
func laneOf(r *request, address string, table *wire.Table) lane {
	key := r.firstKey
	if r.receipted {
		key = r.key
	}
	l := lane{address, r.operation, r.write, unknownShard}
	if shard, known := wire.ShardOf(table, key); known {
		l.shard = int(shard)
	}
	return l
}

func (c *connections) inFlight(l lane) chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lanes[l] == nil {
		c.lanes[l] = make(chan struct{}, c.config.MaxConnections)
	}
	return c.lanes[l]
}

// isFull reports whether a further request of the lane would have to wait.
func (c *connections) isFull(l lane) bool { return len(c.inFlight(l)) == c.config.MaxConnections }

// enter waits until the lane has room for another request. Requests enter in order of arrival. The
// caller must call leave, and may call it twice.
func (c *connections) enter(ctx context.Context, l lane) (leave func(), err error) {
	inFlight := c.inFlight(l)
	select {
	case inFlight <- struct{}{}:
		return sync.OnceFunc(func() { <-inFlight }), nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// borrow returns the pool of connections to an address. The caller must call giveBack when its
// request has ended.
func (c *connections) borrow(address string) *http.Transport {
	c.mu.Lock()
	defer c.mu.Unlock()
	pool := c.pools[address]
	if pool == nil {
		pool = newTransport(c.config)
		if !c.closed {
			c.pools[address] = pool
		}
	}
	return pool
}

// giveBack ends a request's use of a pool. If the request's connection seems dead, the whole pool
// is retired, because its other connections probably lead to the same dead process. The connections
// of a retired pool are closed as soon as they are idle.
func (c *connections) giveBack(address string, pool *http.Transport, seemsDead bool) {
	c.mu.Lock()
	if seemsDead && c.pools[address] == pool {
		delete(c.pools, address)
	}
	isRetired := c.pools[address] != pool
	c.mu.Unlock()
	if isRetired {
		pool.CloseIdleConnections()
	}
}

// close retires all pools.
func (c *connections) close() {
	c.mu.Lock()
	pools := c.pools
	c.pools, c.closed = nil, true
	c.mu.Unlock()
	for _, pool := range pools {
		pool.CloseIdleConnections()
	}
}

// seemsDead reports whether a request that had a connection, but got no complete reply, shows that
// the connection is dead. ctx is the context of the request, and lastReply is the time of the last
// reply from the same address.
func seemsDead(ctx context.Context, sent, lastReply time.Time) bool {
	if ctx.Err() == nil || errors.As(context.Cause(ctx), new(watchdog.Silence)) {
		return true
	}
	return time.Since(sent) >= minSilence && lastReply.Before(sent) // the caller has given up
}

// dialTCP is the default of Config.Dial. Its keep-alive probes close an idle connection about 15 s
// after the server has become unreachable.
func dialTCP(ctx context.Context, address string) (net.Conn, error) {
	keepAlive := net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: 5 * time.Second, Count: 2}
	dialer := net.Dialer{KeepAliveConfig: keepAlive}
	return dialer.DialContext(ctx, "tcp", address)
}

func newTransport(config *Config) *http.Transport {
	protocols := new(http.Protocols)
	// Use only HTTP/1. With HTTP/2, when a connection dies, the transport may resend a write that
	// was already executed.
	protocols.SetHTTP1(true)
	// The application's configuration may offer HTTP/2, and a node would accept that offer.
	security := config.TLS.Clone()
	if security != nil {
		security.NextProtos = nil
	}
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, config.ConnectTimeout)
		defer cancel()
		return config.Dial(ctx, address)
	}
	return &http.Transport{
		TLSClientConfig: security,
		DialContext:     dial,
		Protocols:       protocols,
		// values are transferred unchanged, so that Content-Length is the length of the value
		DisableCompression:    true,
		MaxIdleConnsPerHost:   config.MaxConnections,
		IdleConnTimeout:       60 * time.Second,
		TLSHandshakeTimeout:   10 * time.Second,
		ResponseHeaderTimeout: 0, // AttemptTimeout bounds it
	}
}
