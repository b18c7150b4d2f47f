package testcluster

import (
	"context"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/kvorum/kvorum/internal/network"
)

// Dial opens a connection as a client does. Clients reach all hosts, whatever Links says.
func (c *Cluster) Dial(ctx context.Context, address string) (net.Conn, error) {
	if c.options.Network == nil {
		return network.Dial(ctx, address)
	}
	return c.options.Network.Dial(ctx, address)
}

// machine is the node.Network of one node or router.
type machine struct {
	Host string // IP address; with sockets it is the same for all

	cluster  *Cluster
	reserved map[string]net.Listener // by address
}

func (c *Cluster) newMachine() *machine {
	m := &machine{Host: c.nextHost.String(), cluster: c, reserved: map[string]net.Listener{}}
	if c.options.Network != nil {
		c.nextHost = c.nextHost.Next()
	}
	return m
}

// reserve listens on a free port, so that other nodes can be told the address before Start.
func (m *machine) reserve() (address string) {
	m.cluster.t.Helper()
	l, err := m.Listen(m.cluster.t.Context(), m.Host+":0")
	m.cluster.must(err)
	m.reserved[l.Addr().String()] = l
	return l.Addr().String()
}

// release closes the reserved listeners that no node has taken over.
func (m *machine) release() {
	for _, l := range m.reserved {
		_ = l.Close() // nobody has used it
	}
	clear(m.reserved)
}

// Listen implements node.Network.
func (m *machine) Listen(ctx context.Context, address string) (net.Listener, error) {
	if l, found := m.reserved[address]; found {
		delete(m.reserved, address)
		return l, nil
	}
	if m.cluster.options.Network == nil {
		return network.Listen(ctx, address)
	}
	return m.cluster.options.Network.Listen(ctx, address)
}

// Dial implements node.Network.
func (m *machine) Dial(ctx context.Context, address string) (net.Conn, error) {
	c := m.cluster
	if c.options.Network == nil {
		return c.Dial(ctx, address)
	}
	to, _, _ := strings.Cut(address, ":")
	if c.Links.isBroken(m.Host, to) {
		<-ctx.Done()
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: ctx.Err()}
	}
	c.Links.mu.Lock()
	defer c.Links.mu.Unlock()
	if c.Links.isCut(m.Host, to) {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.EHOSTUNREACH}
	}
	conn, err := c.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	opened := link{conn, m.Host, to, &c.Links}
	c.Links.all = append(c.Links.all, opened)
	conn = opened
	if c.options.Shaper != nil {
		conn = c.options.Shaper.Shape(opened, m.Host, to)
	}
	return &callConn{Conn: conn, links: &c.Links, closed: make(chan struct{})}, nil
}

// Links are the connections between the hosts of a cluster in memory. They are safe for concurrent
// use.
type Links struct {
	mu       sync.Mutex
	minority []string // hosts that reach only each other
	all      []link
	slow     atomic.Value // host
	hanging  atomic.Value // host
	broken   atomic.Value // [2]string: two hosts

	callFaults atomic.Pointer[callFaults]
}

// CutOff separates these hosts from all others, and ends an earlier cut. Clients reach all hosts.
func (l *Links) CutOff(hosts ...string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.minority = hosts
	for _, link := range l.all {
		if l.isCut(link.from, link.to) {
			link.Close()
		}
	}
}

// Reset closes the connections between one host and all other hosts. New connections work.
func (l *Links) Reset(host string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, link := range l.all {
		if link.from == host || link.to == host {
			link.Close()
		}
	}
}

// SlowDown makes one host send with a delay on the connections that it has opened; "": no host.
func (l *Links) SlowDown(host string) { l.slow.Store(host) }

// Hang keeps the connections of one host open, but they carry no more requests; "": no host.
func (l *Links) Hang(host string) { l.hanging.Store(host) }

// Break makes the link between two hosts lose everything silently, and repairs the link that was
// broken before; "", "": no link.
func (l *Links) Break(a, b string) { l.broken.Store([2]string{a, b}) }

func (l *Links) isBroken(from, to string) bool {
	hosts := l.broken.Load()
	return hosts == [2]string{from, to} || hosts == [2]string{to, from}
}

func (l *Links) isCut(from, to string) bool {
	return slices.Contains(l.minority, from) != slices.Contains(l.minority, to)
}

type link struct {
	net.Conn
	from, to string // hosts
	links    *Links
}

func (c link) Write(p []byte) (int, error) {
	if host := c.links.hanging.Load(); host == c.from || host == c.to || c.links.isBroken(c.from, c.to) {
		return len(p), nil
	}
	if c.links.slow.Load() != c.from {
		return c.Conn.Write(p)
	}
	time.Sleep(40 * time.Millisecond)
	_, _ = c.Conn.Write(p) // the bytes have left: the sender cannot know that nobody reads them
	return len(p), nil
}
