package vnet

import (
	"cmp"
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/kvorum/kvorum/sim/internal/timeline"
)

// Network is a set of hosts and the links between them. It is not safe for concurrent use.
type Network struct {
	// Tap, if set, sees everything that is sent, even if it is lost later.
	Tap Tap
	// Fate, if set, is called for each write, after Tap has seen it.
	Fate func() Fate
	// Window is the maximum number of bytes of a stream that are sent but not yet read. Further
	// writes must wait.
	Window int
	// GiveUpAfter is the time after which a connection breaks if its packets do not arrive (but see
	// Forget).
	GiveUpAfter time.Duration

	timeline *timeline.Timeline
	seed     uint64
	hosts    map[string]*Host
	order    []*Host // in the order in which they were added
	links    map[[2]*Host]*Link
	streams  uint64
}

// Tap sees the data of all connections.
type Tap interface {
	// Opened is called when a host has accepted a connection.
	Opened(connection uint64, from, to *Host, port int, at timeline.Time)
	// Sent is called when bytes are written. back is true for the side that has accepted the
	// connection.
	Sent(connection uint64, back bool, b []byte, at timeline.Time)
	// Arrived is called when bytes have arrived at the other host.
	Arrived(connection uint64, back bool, b []byte, at timeline.Time)
	// Closed is called once, when neither side can send any more.
	Closed(connection uint64, at timeline.Time)
}

// New returns a network without hosts.
func New(t *timeline.Timeline, seed uint64) *Network {
	return &Network{
		Window:      256 << 10,
		GiveUpAfter: 20 * time.Second,
		timeline:    t,
		seed:        seed,
		hosts:       map[string]*Host{},
		links:       map[[2]*Host]*Link{},
	}
}

// Host is the network card and the kernel of a VM. It survives the end of the program, but not
// a power loss.
type Host struct {
	Name string
	// Refuse makes the host refuse all new connections, as if the queue of the program were full.
	Refuse bool
	// Refused counts connections that were refused because of Refuse.
	Refused int64

	network   *Network
	up        bool
	listeners map[int]*Listener
	ends      map[*End]bool
	dialings  []*Dialing // connections that are being opened
	nextPort  int
	programs  []Program // in the order of their starts
}

// AddHost adds a running host.
func (n *Network) AddHost(name string) *Host {
	h := &Host{Name: name, network: n, up: true, listeners: map[int]*Listener{}, ends: map[*End]bool{}, nextPort: 40000}
	n.hosts[name] = h
	n.order = append(n.order, h)
	return h
}

// Hosts lists all hosts in the order in which they were added.
func (n *Network) Hosts() []*Host { return n.order }

// Link returns the link from a to b.
func (n *Network) Link(a, b *Host) *Link {
	k := [2]*Host{a, b}
	l := n.links[k]
	if l == nil {
		name := fnv.New64a()
		name.Write([]byte(a.Name + ">" + b.Name))
		l = &Link{from: a, to: b, cutAfter: -1, draw: rand.New(rand.NewPCG(n.seed, name.Sum64()))}
		l.conditions.Delay = 100 * time.Microsecond
		if a == b {
			l.conditions.Delay = 20 * time.Microsecond
		}
		n.links[k] = l
	}
	return l
}

// Reset ends all connections between a and b and returns their number.
func (n *Network) Reset(a, b *Host) (ended int) { return n.reset(a, b) + n.reset(b, a) }

// Program is a process that runs on a host. A host can run several; the host of the clients does.
type Program interface {
	// Wake is called when something has become ready that the program may be waiting for.
	Wake()
	// Running reports false once the program has ended.
	Running() bool
}

// Attach registers a program with the host. Until the program ends, the host wakes it whenever a
// socket may have become ready.
func (h *Host) Attach(p Program) {
	h.programs = append(slices.DeleteFunc(h.programs, func(p Program) bool { return !p.Running() }), p)
}

func (h *Host) wake() {
	for _, p := range h.programs {
		p.Wake()
	}
}

// Crash closes all sockets of the host, as when its program ends. If power is set, the kernel stops
// too, so no resets are sent and other hosts notice nothing until this host has started again.
func (h *Host) Crash(power bool) {
	for _, port := range slices.Sorted(maps.Keys(h.listeners)) {
		h.listeners[port].close(power)
	}
	for _, e := range h.sortedEnds() {
		e.vanish(power)
	}
	for _, d := range h.dialings {
		d.done, d.errno = true, ECONNRESET
		d.near.vanish(power)
	}
	h.dialings = nil
	if power {
		h.up = false
	}
}

// Start starts a host after a power loss.
func (h *Host) Start() { h.up = true }

// sortedEnds lists the connections in the order in which they were opened.
func (h *Host) sortedEnds() []*End {
	list := make([]*End, 0, len(h.ends))
	for e := range h.ends {
		list = append(list, e)
	}
	slices.SortFunc(list, func(a, b *End) int {
		if c := cmp.Compare(a.connection, b.connection); c != 0 {
			return c
		}
		if a.accepted == b.accepted {
			return 0
		}
		if a.accepted {
			return 1
		}
		return -1
	})
	return list
}

// Errno is a WASI preview 1 error number; 0 is success.
type Errno uint32

// The error numbers that the simulator returns.
const (
	EADDRINUSE   Errno = 3
	EAGAIN       Errno = 6
	ECONNREFUSED Errno = 14
	ECONNRESET   Errno = 15
	EHOSTUNREACH Errno = 23
	EINVAL       Errno = 28
	ENOTCONN     Errno = 53
	EPIPE        Errno = 64
	ETIMEDOUT    Errno = 73
)
