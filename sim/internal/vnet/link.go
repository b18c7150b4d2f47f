package vnet

import (
	"cmp"
	"math/rand/v2"
	"time"

	"github.com/kvorum/kvorum/sim/internal/timeline"
)

// Conditions describe the network from one host to another.
type Conditions struct {
	Delay      time.Duration // delay of every packet
	Jitter     time.Duration // maximum of a random additional delay
	Tail       float64       // chance that a packet is delayed by TailDelay in addition
	TailDelay  time.Duration
	Loss       float64 // chance that a packet is lost, each time it is sent
	LossFactor float64 // factor for Loss, so that links differ; 0: 1
	Bandwidth  int64   // bytes a second; 0: no limit
	Cut        bool    // nothing arrives
	Clogged    bool    // nothing arrives until this ends; then everything arrives at once
}

// Link is the network from one host to another.
type Link struct {
	from, to   *Host
	conditions Conditions
	draw       *rand.Rand
	freeAt     timeline.Time // with a Bandwidth limit: when the link finishes sending the last packet
	clogged    []*stream     // streams that wait for the end of Clogged
	// Carried counts packets and bytes that were sent, and packets that were lost by Loss or Cut,
	// delayed by TailDelay, held by Clogged, or waited for earlier ones because of Bandwidth.
	Carried struct{ Packets, Bytes, Lost, Stopped, Tailed, Held, Queued int64 }

	cutAfter int64 // bytes that still arrive before all connections are reset; negative: no limit
	onCut    func()
}

// Lost packets are retransmitted with exponential backoff, as in TCP. The longest wait is shorter
// than TCP's, so that a connection can time out within a run.
const (
	firstRetransmit = 200 * time.Millisecond
	lastRetransmit  = 5 * time.Second
)

// arrival returns the random time at which a packet of n bytes arrives, unless it is lost.
func (l *Link) arrival(at timeline.Time, n int) timeline.Time {
	c := &l.conditions
	d := c.Delay
	if c.Jitter > 0 {
		d += time.Duration(l.draw.Int64N(int64(c.Jitter)))
	}
	if c.Tail > 0 && l.draw.Float64() < c.Tail {
		d += c.TailDelay
		l.Carried.Tailed++
	}
	if c.Bandwidth > 0 {
		if l.freeAt > at {
			l.Carried.Queued++
		}
		at = max(at, l.freeAt).Add(time.Duration(int64(n) * int64(time.Second) / c.Bandwidth))
		l.freeAt = at
	}
	return at.Add(d)
}

// passes decides whether a packet arrives now.
func (l *Link) passes() bool {
	if l.conditions.Cut {
		l.Carried.Stopped++
		return false
	}
	if l.conditions.Loss > 0 && l.draw.Float64() < l.conditions.Loss*cmp.Or(l.conditions.LossFactor, 1) {
		l.Carried.Lost++
		return false
	}
	return true
}

// Conditions returns the current conditions of the link.
func (l *Link) Conditions() Conditions { return l.conditions }

// Set changes the conditions. They also apply to packets that were already sent.
func (l *Link) Set(c Conditions) {
	l.conditions = c
	if c.Clogged {
		return
	}
	waiting := l.clogged
	l.clogged = nil
	for _, s := range waiting {
		s.schedule(l.from.network.timeline.Now())
	}
}

// CutAfter resets all connections of the link once the given number of further bytes has arrived,
// possibly in the middle of a message. It then calls the function then. A negative number cancels
// this.
func (l *Link) CutAfter(bytes int64, then func()) { l.cutAfter, l.onCut = bytes, then }

// takeBytes counts the bytes of a packet for CutAfter, and returns how many of them still arrive.
func (l *Link) takeBytes(bytes int) (through int, cut bool) {
	if l.cutAfter < 0 {
		return bytes, false
	}
	if int64(bytes) < l.cutAfter {
		l.cutAfter -= int64(bytes)
		return bytes, false
	}
	through = int(l.cutAfter)
	l.cutAfter = -1
	return through, true
}

// cut resets the connections for CutAfter.
func (l *Link) cut() {
	l.from.network.Reset(l.from, l.to)
	if then := l.onCut; then != nil {
		l.onCut = nil
		then()
	}
}

// reset ends all connections from a to b by resets that arrive at once, as a device in the network
// can do.
func (n *Network) reset(a, b *Host) (ended int) {
	for _, e := range a.sortedEnds() {
		if e.peerHost == b && e.broken == 0 {
			ended++
			e.abort(ECONNRESET)
			if e.peer != nil {
				e.peer.abort(ECONNRESET)
			}
		}
	}
	return ended
}

// Forget makes connections between a and b silent, each with the given chance: nothing arrives any
// more, and neither side gets an error. New connections work. A NAT or a firewall behaves like this
// when it forgets connections. The result is the number of silent connections.
//
// The connections stay silent until the end of the run. A real kernel would eventually give up, but
// by default only after about 15 minutes. If the simulated kernel ended them after GiveUpAfter, the
// simulation would not notice if kvorum failed to detect dead connections itself.
func (n *Network) Forget(a, b *Host, chance float64, draw *rand.Rand) (forgotten int) {
	for _, e := range a.sortedEnds() {
		if e.peerHost == b && e.broken == 0 && !e.out.forgotten && draw.Float64() < chance {
			forgotten++
			e.out.forgotten = true
			if e.peer != nil {
				e.peer.out.forgotten = true
			}
		}
	}
	return forgotten
}

// Hold stops the data on connections between a and b, each with the given chance, until Release.
// New connections work, so their data can arrive earlier.
func (n *Network) Hold(a, b *Host, chance float64, draw *rand.Rand) (list []*Held) {
	for _, e := range a.sortedEnds() {
		if e.peerHost == b && e.broken == 0 && e.peer != nil && draw.Float64() < chance {
			list = append(list, n.hold(e.out, e.peer.out))
		}
	}
	return list
}

// HoldOneWay stops the data from one host to the other. The opposite direction works.
func (n *Network) HoldOneWay(from, to *Host) (list []*Held) {
	for _, e := range to.sortedEnds() {
		// data of connections that the sender has closed is still on its way
		if e.peerHost == from && e.broken == 0 && e.peer != nil {
			list = append(list, n.hold(e.peer.out))
		}
	}
	return list
}

// Holding reports whether any connection is held.
func (n *Network) Holding() bool {
	for _, h := range n.order {
		for _, e := range h.sortedEnds() {
			if e.out.held > 0 {
				return true
			}
		}
	}
	return false
}

func (n *Network) hold(streams ...*stream) *Held {
	for _, s := range streams {
		s.held++
	}
	return &Held{timeline: n.timeline, streams: streams}
}

// Held is a connection, or one direction of it, that Hold has stopped.
type Held struct {
	timeline *timeline.Timeline
	streams  []*stream
	over     bool
}

// Release delivers all waiting packets at once and returns their number. This includes the data of
// connections that one side has closed meanwhile, so a message may arrive although its sender no
// longer waits for an answer.
func (h *Held) Release() (waited int) {
	if h.over {
		return 0
	}
	h.over = true
	for _, s := range h.streams {
		if s.held--; s.held == 0 && len(s.queue) > 0 {
			waited += len(s.queue)
			s.schedule(h.timeline.Now())
		}
	}
	return waited
}

// Fate is what happens to the bytes of one write, apart from the conditions of its link.
type Fate struct {
	// Delay holds back the bytes, and with them all later bytes in the same direction. They arrive
	// even if the sender closes the connection meanwhile, and the receiver has time to act on them.
	Delay time.Duration
	// Reset ends the connection on both sides after a fraction of the bytes has arrived. Delivered
	// is that fraction, from 0 to 1.
	Reset     bool
	Delivered float64
}

// endAfterDelay is the minimum time between the arrival of delayed bytes and the end of their
// stream. If a server received both at once, it would usually cancel the request instead of
// executing it.
const endAfterDelay = 100 * time.Millisecond
