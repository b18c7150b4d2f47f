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

// ConnectionLimiter limits the client connections to all servers of a process, so that enough files
// and memory remain for the cluster's own work. Each connection occupies a connection slot, and so
// does each stream of HTTP/2. When all slots are taken, idle connections are closed to make space
// for new ones.
type ConnectionLimiter struct {
	limit  int
	budget *budget.Budget
	log    *slog.Logger

	mu struct {
		sync.Mutex
		open    []occupant
		short   []occupant // the open connections that may send only one short request, oldest first
		clients map[netip.Prefix]*client
		ending  int // slow connections that have lost their slot but are not closed yet
		http2   int // connections that speak HTTP/2
		counts  Counts
		// searched holds the time when a search for a connection to evict last failed. The key says
		// whether the search was for a client with few connections.
		searched map[bool]time.Time
		told     time.Time // when the log last said that there is no space
	}
}

// occupant is what occupies a connection slot: a connection, or a stream of HTTP/2. The limiter
// treats a stream like a connection that has a request under way. It calls these methods with its
// lock held, so they must not wait for the client. Timestamps are values of the function now.
type occupant interface {
	slot() *connectionSlot
	// waitingSince is when the occupant began to wait for a request; 0 if it does not wait.
	waitingSince() int64
	// closeIfWaiting closes the occupant if it has been waiting since the timestamp, and reports
	// whether it did.
	closeIfWaiting(since int64) bool
	hasWholeRequest() bool
	// slowSince returns the timestamp since which the request has been waiting for a slow client,
	// or 0 if the client is not slow at the timestamp at.
	slowSince(at int64) int64
	// giveUp ends the wait for a slow client.
	giveUp()
}

// Counts are numbers of connections since the start. A stream of HTTP/2 counts as a connection.
type Counts struct {
	Open int // at the moment
	// Evicted counts the connections that were closed to make space, because they were idle or
	// their client was slow.
	Evicted uint64
	Refused uint64 // connections that found no slot
}

// client stands for all connections from one IPv4 address or one IPv6 /64 network. A whole /64
// counts as one client because a single computer can use all its addresses.
type client struct {
	connections int
}

// connectionSlot is the state that ConnectionLimiter keeps for one connection. The zero value
// belongs to no limiter and imposes no limits.
type connectionSlot struct {
	in     *ConnectionLimiter
	server *Server
	client *client
	from   netip.Prefix
	index  int // in ConnectionLimiter.mu.open
	memory *budget.Holder
	head   int64 // the part of memory, in bytes, that is held for the current request's head
	http2  bool  // memory includes http2Memory
	left   bool
	slow   bool // the slot was taken away because the client was slow
	short  bool // the slot allows only one short request; constant after enter
}

// Fractions of the connection limit, each given as its divisor.
const (
	reservedDivisor = 4  // a quarter of the slots is reserved for clients with few connections
	fewDivisor      = 64 // a client with less than 1/64 of the slots has few connections

	// At most 1/8 of the limit may be slow connections that have lost their slot and are still
	// closing.
	leavingDivisor = 8

	// Up to 1/8 of the slots are granted even if the memory budget is used up, so that health
	// checks get through.
	freeDivisor = 8

	// At most 1/8 of the limit may be connections that speak HTTP/2, because they need more memory
	// than the limit allows for. Further clients get HTTP/1.1.
	http2Divisor = 8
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

// Counts returns the current counts.
func (p *ConnectionLimiter) Counts() Counts {
	p.mu.Lock()
	defer p.mu.Unlock()
	counts := p.mu.counts
	counts.Open = len(p.mu.open)
	return counts
}

// enter assigns a slot to the connection on, or to one of its streams, evicting another occupant if
// necessary. It reports false if no slot can be found.
func (p *ConnectionLimiter) enter(c occupant, on *conn) bool {
	from := addressOf(on)
	p.mu.Lock()
	defer p.mu.Unlock()
	who := p.mu.clients[from]
	if who == nil {
		who = &client{}
	}
	memory, short := p.budget.Holder(), false
	if !p.spaceFor(who) || (!memory.Take(on.server.connectionMemory()) && len(p.mu.open) >= p.limit/freeDivisor) {
		memory.Close()
		if memory = p.evict(who); memory == nil {
			memory, short = p.enterForShortRequest(), true
		}
		if memory == nil {
			p.mu.counts.Refused++
			p.logSometimes("all connection slots are taken by requests in progress: some clients are refused")
			return false
		}
	}
	*c.slot() = connectionSlot{
		in:     p,
		server: on.server,
		client: who,
		from:   from,
		memory: memory,
		index:  len(p.mu.open),
		short:  short,
	}
	p.mu.open = append(p.mu.open, c)
	if short {
		p.mu.short = append(p.mu.short, c)
	}
	p.mu.clients[from] = who // evict may have deleted the entry
	who.connections++
	return true
}

func (p *ConnectionLimiter) hasFew(who *client) bool {
	return who.connections < max(1, p.limit/fewDivisor)
}

func (p *ConnectionLimiter) spaceFor(who *client) bool {
	free := p.limit - p.limit/shortDivisor - (len(p.mu.open) - len(p.mu.short))
	if !p.hasFew(who) {
		free -= p.limit / reservedDivisor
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

// evict frees a slot for the client who. It closes the longest-idle connection of the client with
// the most connections. If no connection is idle, it ends the request of a slow client instead. It
// returns the victim's memory for reuse by the new connection, or nil if there is no victim.
//
// Only connections of who itself, or of clients with more connections than who, are evicted. A nil
// who stands for a client without connections.
func (p *ConnectionLimiter) evict(who *client) *budget.Holder {
	for range 3 { // retry, because a request may arrive on the victim just before it is closed
		victim, since := p.longest(who, occupant.waitingSince)
		if victim == nil {
			return p.evictSlow(who)
		}
		if memory := p.endIdle(victim, since); memory != nil {
			return memory
		}
	}
	return nil
}

// endIdle closes a connection that has been idle since the given timestamp, and returns its memory.
// It returns nil if a request has arrived in the meantime.
func (p *ConnectionLimiter) endIdle(victim occupant, since int64) *budget.Holder {
	if !victim.closeIfWaiting(since) {
		return nil
	}
	p.mu.counts.Evicted++
	p.logSometimes("no connection slot is left: idle connections make space for new ones")
	return victim.slot().leave()
}

func (p *ConnectionLimiter) evictSlow(who *client) *budget.Holder {
	at := now()
	victim, _ := p.longest(who, func(c occupant) int64 { return c.slowSince(at) })
	if victim == nil {
		p.mu.searched[who == nil || p.hasFew(who)] = time.Now()
		return nil
	}
	return p.endSlow(victim)
}

// endSlow ends a request that is waiting for its slow client, and returns the connection's memory.
// It returns nil if too many such connections are still closing.
func (p *ConnectionLimiter) endSlow(victim occupant) *budget.Holder {
	if p.mu.ending >= max(1, p.limit/leavingDivisor) {
		return nil
	}
	victim.giveUp()
	victim.slot().slow = true
	p.mu.ending++
	p.mu.counts.Evicted++
	p.logSometimes("no connection slot is left: slow clients make space for new ones")
	return victim.slot().leave()
}

const (
	// sampled is how many random connections longest compares. That is enough to find a good
	// victim, and stays fast with thousands of connections.
	sampled     = 128
	searchPause = 10 * time.Millisecond // minimum time after a failed search before all connections are scanned again
)

// longest picks a connection to evict for the client who (see evict). It prefers the client with
// the most connections, and then the connection that has been in some state the longest. The
// function since returns when a connection entered that state, or 0 if it is not in the state.
// Among many connections, longest first tries a random sample.
func (p *ConnectionLimiter) longest(who *client, since func(occupant) int64) (found occupant, began int64) {
	open := p.mu.open
	consider := func(c occupant) {
		if c.slot().short ||
			(who != nil && c.slot().client != who && c.slot().client.connections <= who.connections) {
			return
		}
		at := since(c)
		if at == 0 {
			return
		}
		more := 1
		if found != nil {
			more = cmp.Compare(c.slot().client.connections, found.slot().client.connections)
		}
		if more > 0 || (more == 0 && at < began) {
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
		if since := c.waitingSince(); c.slot().server == s && since > 0 {
			c.closeIfWaiting(since) // its goroutine then exits and releases the slot
		}
	}
}

// logSometimes logs at most once a minute.
func (p *ConnectionLimiter) logSometimes(message string) {
	if p.log == nil || time.Since(p.mu.told) < time.Minute {
		return
	}
	p.mu.told = time.Now()
	p.log.Warn(message,
		"connections", len(p.mu.open), "limit", p.limit, "evicted", p.mu.counts.Evicted, "refused", p.mu.counts.Refused)
}

// leave frees the slot, and returns the connection's memory. The limiter's lock must be held.
func (slot *connectionSlot) leave() *budget.Holder {
	slot.left = true
	open := slot.in.mu.open
	if slot.short {
		i := slices.Index(slot.in.mu.short, open[slot.index])
		slot.in.mu.short = slices.Delete(slot.in.mu.short, i, i+1)
	}
	last := open[len(open)-1]
	open[slot.index], last.slot().index = last, slot.index
	open[len(open)-1] = nil
	slot.in.mu.open = open[:len(open)-1]
	if slot.client.connections--; slot.client.connections == 0 {
		delete(slot.in.mu.clients, slot.from)
	}
	slot.memory.Give(slot.head)
	if slot.http2 {
		slot.in.mu.http2--
		slot.memory.Give(http2Memory)
	}
	return slot.memory
}

// release frees the slot and its memory, unless the connection has already been evicted.
func (slot *connectionSlot) release() {
	if slot.in == nil {
		return
	}
	slot.in.mu.Lock()
	defer slot.in.mu.Unlock()
	if !slot.left {
		slot.leave().Close()
	} else if slot.slow {
		slot.in.mu.ending--
	}
}

// allowHTTP2 takes the additional memory that a connection needs for HTTP/2. It reports false if
// the connection has to speak HTTP/1.1.
func (slot *connectionSlot) allowHTTP2() bool {
	if slot.in == nil {
		return true
	}
	slot.in.mu.Lock()
	defer slot.in.mu.Unlock()
	if slot.left || slot.short || slot.in.mu.http2 >= slot.in.limit/http2Divisor || !slot.memory.Take(http2Memory) {
		return false
	}
	slot.in.mu.http2++
	slot.http2 = true
	return true
}

// holdHead makes sure that need bytes are taken from the budget for a request's head. It reports
// false if the budget has no room.
func (slot *connectionSlot) holdHead(need int64) bool {
	if need <= slot.head || slot.in == nil {
		return true
	}
	slot.in.mu.Lock()
	defer slot.in.mu.Unlock()
	if slot.left || !slot.memory.Take(need-slot.head) {
		return false
	}
	slot.head = need
	return true
}

// forgetHead gives the memory for the head back when the reply was sent.
func (slot *connectionSlot) forgetHead() {
	if slot.head == 0 {
		return
	}
	slot.in.mu.Lock()
	defer slot.in.mu.Unlock()
	if !slot.left {
		slot.memory.Give(slot.head)
	}
	slot.head = 0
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
	prefix, _ := address.Prefix(bits) // an invalid address gives the zero Prefix
	return prefix
}
