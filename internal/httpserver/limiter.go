package httpserver

import (
	"cmp"
	"log/slog"
	"math"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/budget"
)

// ConnectionMemory is what an idle connection costs, in bytes: two buffers of 4 KiB, the stack of
// its goroutine, and other memory of net/http. TestMemoryOfConnection measures it.
const ConnectionMemory = 20 << 10

// ConnectionLimiter bounds the connections of clients to all servers of a process, so that the
// cluster keeps enough files and memory. When all places are taken, idle connections are closed to
// make space for new ones.
type ConnectionLimiter struct {
	limit  int
	budget *budget.Budget
	log    *slog.Logger

	mu struct {
		sync.Mutex
		open    []*conn
		short   []*conn // those of open that have a place for one short request, the oldest first
		clients map[netip.Prefix]*client
		ending  int // connections that have lost their place to others and end at this moment
		counts  Counts
		// when nobody was found who could make space; true: for a client with few connections
		searched map[bool]time.Time
		told     time.Time // when the log last said that there is no space
	}
}

// Counts are numbers of connections since the start.
type Counts struct {
	Open int // at the moment
	// ended to make space: they waited for a request, or their request for a slow client
	Evicted uint64
	Refused uint64 // found no place
}

// client is everybody behind one address, or behind one IPv6 network of 64 bits, since one computer
// can use all addresses of such a network.
type client struct {
	connections int
}

// place is what ConnectionLimiter knows of a connection. The zero value belongs to no limiter and
// has no bounds.
type place struct {
	in     *ConnectionLimiter
	client *client
	from   netip.Prefix
	index  int // in ConnectionLimiter.mu.open
	memory *budget.Holder
	head   int64 // bytes of memory that are for the head of a request
	left   bool
	slow   bool // it was taken away because the client was slow
	short  bool // it is for one short request; it does not change after enter
}

// A client that has few connections finds space when others have taken all but this part of it.
const (
	reservedShare = 4  // a quarter
	fewShare      = 64 // at most 1/64 of all are few

	// so many connections at most are ended at the same moment because their clients are slow
	leavingShare = 8

	// so many are let in when others have taken all memory: health checks must get through
	freeShare = 8
)

// NewConnectionLimiter allows this number of connections. Their memory is taken from the budget,
// unless it is nil.
func NewConnectionLimiter(connections int, memory *budget.Budget, log *slog.Logger) *ConnectionLimiter {
	if memory == nil {
		memory = budget.New(math.MaxInt64)
	}
	p := &ConnectionLimiter{limit: connections, budget: memory, log: log}
	p.mu.clients, p.mu.searched = map[netip.Prefix]*client{}, map[bool]time.Time{}
	return p
}

// Limit is the greatest number of connections.
func (p *ConnectionLimiter) Limit() int { return p.limit }

// Counts gives the present numbers.
func (p *ConnectionLimiter) Counts() Counts {
	p.mu.Lock()
	defer p.mu.Unlock()
	counts := p.mu.counts
	counts.Open = len(p.mu.open)
	return counts
}

// enter finds a place for a connection, if necessary that of an idle one. It returns false when
// there is none.
func (p *ConnectionLimiter) enter(c *conn) bool {
	from := addressOf(c)
	p.mu.Lock()
	defer p.mu.Unlock()
	who := p.mu.clients[from]
	if who == nil {
		who = &client{}
	}
	memory, short := p.budget.Holder(), false
	if !p.spaceFor(who) || !memory.Take(c.server.connectionMemory()) && len(p.mu.open) >= p.limit/freeShare {
		memory.Close()
		if memory = p.evict(who); memory == nil {
			memory, short = p.enterForShortRequest(), true
		}
		if memory == nil {
			p.mu.counts.Refused++
			p.logSometimes("all places for connections are taken by requests under way: some clients are refused")
			return false
		}
	}
	c.place = place{in: p, client: who, from: from, memory: memory, index: len(p.mu.open), short: short}
	p.mu.open = append(p.mu.open, c)
	if short {
		p.mu.short = append(p.mu.short, c)
	}
	p.mu.clients[from] = who // evict may have taken it away
	who.connections++
	return true
}

func (p *ConnectionLimiter) hasFew(who *client) bool {
	return who.connections < max(1, p.limit/fewShare)
}

func (p *ConnectionLimiter) spaceFor(who *client) bool {
	free := p.limit - p.limit/shortShare - (len(p.mu.open) - len(p.mu.short))
	if !p.hasFew(who) {
		free -= p.limit / reservedShare
	}
	return free > 0
}

// makeSpace closes one idle connection, if there is any.
func (p *ConnectionLimiter) makeSpace() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if memory := p.evict(nil); memory != nil {
		memory.Close()
	}
}

// evict closes an idle connection: of the client with the most connections, the one that has been
// idle longest. If there is none, it ends the request of the slowest client. It returns the memory
// of that connection for the next one; nil when there is no such connection. Space for a client is
// made only by itself and by clients with more connections; who nil stands for a client without
// any.
func (p *ConnectionLimiter) evict(who *client) *budget.Holder {
	for range 3 { // a request may come just then
		victim, since := p.longest(who, (*conn).waitingSince)
		if victim == nil {
			return p.evictSlow(who)
		}
		if memory := p.endIdle(victim, since); memory != nil {
			return memory
		}
	}
	return nil
}

// endIdle closes a connection that has been idle since then; nil if a request has come in the
// meantime.
func (p *ConnectionLimiter) endIdle(victim *conn, since int64) *budget.Holder {
	if !victim.waitsSince.CompareAndSwap(since, evicted) {
		return nil
	}
	_ = victim.Conn.Close() // its goroutine ends by that
	p.mu.counts.Evicted++
	p.logSometimes("no place is left for connections: idle ones make space for new ones")
	return victim.place.leave()
}

func (p *ConnectionLimiter) evictSlow(who *client) *budget.Holder {
	at := now()
	victim, _ := p.longest(who, func(c *conn) int64 { return c.slowSince(at) })
	if victim == nil {
		p.mu.searched[who == nil || p.hasFew(who)] = time.Now()
		return nil
	}
	return p.endSlow(victim)
}

// endSlow ends a request that waits for its client; nil when too many are ending at the moment.
func (p *ConnectionLimiter) endSlow(victim *conn) *budget.Holder {
	if p.mu.ending >= max(1, p.limit/leavingShare) {
		return nil
	}
	victim.giveUp()
	victim.place.slow = true
	p.mu.ending++
	p.mu.counts.Evicted++
	p.logSometimes("no place is left for connections: slow clients make space for new ones")
	return victim.place.leave()
}

const (
	// connections are compared: enough to find one of the longest, and quick among thousands
	sampled     = 128
	searchPause = 10 * time.Millisecond // between searches among all that find none
)

// longest finds a connection that has been in some state for long, of a client that has many. since
// tells when that state began, 0 for a connection that is not in it. See evict for who.
func (p *ConnectionLimiter) longest(who *client, since func(*conn) int64) (found *conn, began int64) {
	open := p.mu.open
	consider := func(c *conn) {
		if c.place.short || who != nil && c.place.client != who && c.place.client.connections <= who.connections {
			return
		}
		at := since(c)
		if at == 0 {
			return
		}
		more := 1
		if found != nil {
			more = cmp.Compare(c.place.client.connections, found.place.client.connections)
		}
		if more > 0 || more == 0 && at < began {
			found, began = c, at
		}
	}
	if len(open) > sampled {
		for range sampled {
			consider(open[rand.IntN(len(open))])
		}
	}
	if found == nil && (len(open) <= sampled || time.Since(p.mu.searched[who == nil || p.hasFew(who)]) > searchPause) {
		for _, c := range open {
			consider(c)
		}
	}
	return found, began
}

// endWaiting closes the connections of a server that have no request under way.
func (p *ConnectionLimiter) endWaiting(s *Server) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.mu.open {
		if since := c.waitsSince.Load(); c.server == s && since > 0 && c.waitsSince.CompareAndSwap(since, evicted) {
			_ = c.Conn.Close() // its goroutine ends by that, and gives the place back
		}
	}
}

// logSometimes logs at most once a minute.
func (p *ConnectionLimiter) logSometimes(message string) {
	if p.log == nil || time.Since(p.mu.told) < time.Minute {
		return
	}
	p.mu.told = time.Now()
	p.log.Warn(message, "connections", len(p.mu.open), "limit", p.limit, "evicted", p.mu.counts.Evicted, "refused", p.mu.counts.Refused)
}

// leave gives the place back, and returns the connection's memory. The limiter's lock must be held.
func (pl *place) leave() *budget.Holder {
	pl.left = true
	open := pl.in.mu.open
	if pl.short {
		i := slices.Index(pl.in.mu.short, open[pl.index])
		pl.in.mu.short = slices.Delete(pl.in.mu.short, i, i+1)
	}
	last := open[len(open)-1]
	open[pl.index], last.place.index = last, pl.index
	open[len(open)-1] = nil
	pl.in.mu.open = open[:len(open)-1]
	if pl.client.connections--; pl.client.connections == 0 {
		delete(pl.in.mu.clients, pl.from)
	}
	pl.memory.Give(pl.head)
	return pl.memory
}

// release gives the place back unless another connection has got it.
func (pl *place) release() {
	if pl.in == nil {
		return
	}
	pl.in.mu.Lock()
	defer pl.in.mu.Unlock()
	if !pl.left {
		pl.leave().Close()
	} else if pl.slow {
		pl.in.mu.ending--
	}
}

// holdHead takes the memory for a request's head from the budget; false when it does not fit.
func (pl *place) holdHead(h *head) bool {
	need := h.memory()
	if need <= pl.head || pl.in == nil {
		return true
	}
	pl.in.mu.Lock()
	defer pl.in.mu.Unlock()
	if pl.left || !pl.memory.Take(need-pl.head) {
		return false
	}
	pl.head = need
	return true
}

// forgetHead gives the memory for the head back when the reply was sent.
func (pl *place) forgetHead() {
	if pl.head == 0 {
		return
	}
	pl.in.mu.Lock()
	defer pl.in.mu.Unlock()
	if !pl.left {
		pl.memory.Give(pl.head)
	}
	pl.head = 0
}

func addressOf(c net.Conn) netip.Prefix {
	tcp, ok := c.RemoteAddr().(*net.TCPAddr)
	if !ok {
		return netip.Prefix{}
	}
	address, _ := netip.AddrFromSlice(tcp.IP)
	address = address.Unmap()
	bits := address.BitLen()
	if address.Is6() {
		bits = 64
	}
	prefix, _ := address.Prefix(bits) // the zero Prefix for what is no address
	return prefix
}
