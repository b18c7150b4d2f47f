package memnet

import (
	"bytes"
	"net"
	"sync"
	"time"
)

// Link describes how a host is connected, in each direction. The zero value has no limits.
type Link struct {
	BytesPerSecond int // bandwidth that all connections of the host share; 0 means no limit
	// how long a packet may be queued behind other connections' packets; 0 means that connections
	// take turns
	Queue time.Duration
	Delay time.Duration // latency added to each packet
}

// Shaper slows the connections between hosts down. It loses nothing. The zero value is ready for
// use.
type Shaper struct {
	mu     sync.Mutex
	links  map[string]Link
	freeAt map[direction]time.Time
}

type direction struct {
	host   string
	isSent bool
}

const packetBytes = 1460

// Set changes the link of a host. The change also affects existing connections.
func (s *Shaper) Set(host string, link Link) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.links == nil {
		s.links, s.freeAt = map[string]Link{}, map[direction]time.Time{}
	}
	s.links[host] = link
}

// Shape takes over a connection that one host has dialed to another, and returns its replacement.
func (s *Shaper) Shape(dialed net.Conn, from, to string) net.Conn {
	there, back := newStream(), newStream()
	near := &conn{in: there, out: back}
	go s.carry(near, dialed, from, to)
	go s.carry(dialed, near, to, from)
	return &conn{in: back, out: there, local: dialed.LocalAddr(), remote: dialed.RemoteAddr()}
}

func (s *Shaper) carry(in, out net.Conn, from, to string) {
	type packet struct {
		data    []byte
		arrival time.Time
	}
	underWay := make(chan packet, bufferBytes/packetBytes)
	defer close(underWay)
	go func() {
		defer out.Close()
		for p := range underWay {
			time.Sleep(time.Until(p.arrival))
			_, _ = out.Write(p.data) // the other direction notices a closed connection
		}
	}()
	for buffer := make([]byte, packetBytes); ; {
		n, err := in.Read(buffer)
		if err != nil {
			return
		}
		takes, pause := s.reserve(n, direction{from, true}, direction{to, false})
		underWay <- packet{bytes.Clone(buffer[:n]), time.Now().Add(takes)}
		time.Sleep(pause)
	}
}

// reserve returns how long a packet takes, and how long its sender must wait before the next one.
func (s *Shaper) reserve(size int, path ...direction) (takes, pause time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var delay time.Duration
	for _, d := range path {
		link := s.links[d.host]
		delay += link.Delay
		if link.BytesPerSecond > 0 {
			busy := max(time.Until(s.freeAt[d]), 0) + time.Duration(size)*time.Second/time.Duration(link.BytesPerSecond)
			s.freeAt[d] = time.Now().Add(busy)
			takes, pause = max(takes, busy), max(pause, busy-link.Queue)
		}
	}
	return takes + delay, pause
}
