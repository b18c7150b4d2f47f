package rpc

import (
	"context"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
)

const (
	// unansweredAfter is how long a connection must have waited for a reply before its end is a
	// reason to check the link. It is shorter than the timeouts of status requests.
	unansweredAfter = 400 * time.Millisecond
	// linkCheckPause is the shortest time between two checks of the link to one node.
	linkCheckPause = 2 * time.Second
	// relaysPerCheck is through how many nodes one check tries to reach a node.
	relaysPerCheck = 3
)

// detours finds a way around a broken link: a third node that relays the connections to a node that
// cannot be reached directly. Requests never wait for that search. It is safe for concurrent use.
type detours struct {
	self  string
	nodes func() []wire.Member // see ClientConfig.Nodes
	// reaches reports whether a handshake with a node succeeds: through relay, or directly if relay
	// is the zero value.
	reaches func(ctx context.Context, node, relay wire.Member) bool
	// reconnect makes later requests use new connections, so that they return to a repaired link.
	reconnect func()
	ctx       context.Context // ends the checks
	started   time.Time

	mu    sync.Mutex
	links map[string]*link // by node
}

// link is the way to one node. Its fields are guarded by detours.mu.
type link struct {
	relay      wire.Member // the zero value while the direct link works
	isChecking bool
	conns      map[*watchedConn]struct{}
}

// linkTo returns the link to a node. The caller holds mu.
func (d *detours) linkTo(node string) *link {
	if d.links[node] == nil {
		d.links[node] = &link{conns: map[*watchedConn]struct{}{}}
	}
	return d.links[node]
}

// relayFor returns the node through which node is reached, or the zero value.
func (d *detours) relayFor(node string) wire.Member {
	d.mu.Lock()
	defer d.mu.Unlock()
	if l := d.links[node]; l != nil {
		return l.relay
	}
	return wire.Member{}
}

// relayed returns the sorted names of the nodes that are reached through a relay.
func (d *detours) relayed() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(d.links)), func(node string) bool {
		return d.links[node].relay.ID == ""
	})
}

// suspect starts to check the link to a node, unless a check is running. The checks continue for as
// long as a relay is in use.
func (d *detours) suspect(node string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	l := d.linkTo(node)
	if l.isChecking || d.nodes == nil {
		return
	}
	l.isChecking = true
	go func() {
		for isRelayed := true; isRelayed; {
			began := d.now()
			relay := d.findRelay(node)
			d.use(node, relay, began)
			isRelayed = await.Sleep(d.ctx, linkCheckPause) && relay.ID != ""
		}
		d.mu.Lock()
		defer d.mu.Unlock()
		l.isChecking = false
	}()
}

// findRelay returns a node that reaches the named node, if the direct link is broken. It returns
// the zero value if the direct link works, or if no relay helps.
func (d *detours) findRelay(name string) (none wire.Member) {
	nodes := d.nodes()
	at := slices.IndexFunc(nodes, func(m wire.Member) bool { return m.ID == name })
	if at < 0 || d.reaches(d.ctx, nodes[at], none) {
		return none
	}
	node, current := nodes[at], d.relayFor(name)
	relays := slices.DeleteFunc(nodes, func(m wire.Member) bool { return m.ID == name || m.ID == d.self })
	rand.Shuffle(len(relays), func(i, j int) { relays[i], relays[j] = relays[j], relays[i] })
	if at := slices.Index(relays, current); at > 0 {
		relays[0], relays[at] = relays[at], relays[0]
	}
	for _, relay := range relays[:min(len(relays), relaysPerCheck)] {
		if !d.reaches(d.ctx, node, relay) {
			continue
		}
		// Try the direct link again, because a packet may have been lost, or the node may just have
		// started.
		if relay != current && d.reaches(d.ctx, node, none) {
			return none
		}
		return relay
	}
	return none
}

// use makes new connections to a node go through relay. If the relay is new, use closes the
// connections that have received nothing since the given time, because a broken link does not end
// them, and each would make one more request fail.
func (d *detours) use(node string, relay wire.Member, since time.Duration) {
	d.mu.Lock()
	l := d.linkTo(node)
	before, conns := l.relay, slices.Collect(maps.Keys(l.conns))
	l.relay = relay
	d.mu.Unlock()
	switch {
	case relay == before:
	case relay.ID == "":
		d.reconnect()
	default:
		for _, conn := range conns {
			if time.Duration(conn.readAt.Load()) < since {
				conn.Close()
			}
		}
	}
}

// now returns a monotonic time that fits into an atomic integer, and is never 0.
func (d *detours) now() time.Duration { return time.Since(d.started) + 1 }

// watch returns a wrapper of a new connection to a node.
func (d *detours) watch(node string, conn net.Conn) net.Conn {
	watched := &watchedConn{Conn: conn, detours: d, node: node}
	watched.readAt.Store(int64(d.now()))
	d.mu.Lock()
	defer d.mu.Unlock()
	d.linkTo(node).conns[watched] = struct{}{}
	return watched
}

// watchedConn starts a check of its link if it is closed while it waits for a reply. A failed dial
// alone would come too late, because a pool may hold hundreds of connections over a broken link.
type watchedConn struct {
	net.Conn
	detours *detours
	node    string
	// These are results of detours.now. askedAt is the time of the first Write since the last Read,
	// or 0.
	readAt, askedAt atomic.Int64
}

func (c *watchedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 {
		c.readAt.Store(int64(c.detours.now()))
		c.askedAt.Store(0)
	}
	return n, err
}

func (c *watchedConn) Write(b []byte) (int, error) {
	c.askedAt.CompareAndSwap(0, int64(c.detours.now()))
	return c.Conn.Write(b)
}

func (c *watchedConn) Close() error {
	d := c.detours
	d.mu.Lock()
	delete(d.linkTo(c.node).conns, c)
	d.mu.Unlock()
	if asked := time.Duration(c.askedAt.Load()); asked != 0 && d.now()-asked >= unansweredAfter {
		d.suspect(c.node)
	}
	return c.Conn.Close()
}
