// Package driver has the clients with which the generator reaches each system.
package driver

import (
	"bufio"
	"context"
	"crypto/tls"
	"io"
	"math/rand/v2"
	"net"
	"time"

	"github.com/kvorum/kvorum/bench/load"
)

// Target says where requests go.
type Target struct {
	// Addresses are the servers. A request goes to the address whose index is the last byte of the
	// request's first key, modulo len(Addresses).
	Addresses []string
	Random    bool        // choose at random instead
	TLS       *tls.Config // nil: none
	Token     string
	GetQuery  string // query string for HTTP gets, including the question mark
	WriteIDs  bool   // each HTTP put has a write id
	NoRetries bool   // the Go client of kvorum makes one attempt, so its writes have no write ids
}

// URL returns an address with its scheme.
func (t Target) URL(address string) string {
	if t.TLS != nil {
		return "https://" + address
	}
	return "http://" + address
}

func (t Target) addressFor(key []byte) string {
	if t.Random {
		return t.Addresses[rand.IntN(len(t.Addresses))]
	}
	return t.Addresses[int(key[len(key)-1])%len(t.Addresses)]
}

// Pool is a number of clients. They connect at their first request.
type Pool struct {
	Clients []load.Client
	closers []io.Closer
}

// Open makes a pool of this many clients.
type Open func(target Target, clients int) (*Pool, error)

// Close closes all connections. No request may be in progress.
func (p *Pool) Close() {
	for _, c := range p.closers {
		_ = c.Close()
	}
}

// socketPool gives each client its own connections.
func socketPool(target Target, clients int, newClient func(*sockets) load.Client) *Pool {
	pool := &Pool{}
	for i := range clients {
		s := &sockets{target: target, open: map[string]*socket{}}
		// give each client one node; a connection to every node would need three times as many open
		// files
		if target.Random {
			s.target.Addresses = []string{target.Addresses[i%len(target.Addresses)]}
		}
		pool.Clients, pool.closers = append(pool.Clients, newClient(s)), append(pool.closers, s)
	}
	return pool
}

// sockets has one connection to each address. It needs no goroutines, and never repeats a request.
type sockets struct {
	target  Target
	open    map[string]*socket
	request []byte
}

type socket struct {
	net.Conn
	reader *bufio.Reader
}

// exchange sends s.request and calls read. After an error the next request gets a new connection.
func (s *sockets) exchange(ctx context.Context, key []byte, read func(*bufio.Reader) error) (err error) {
	address := s.target.addressFor(key)
	c := s.open[address]
	if c == nil {
		if c, err = s.dial(ctx, address); err != nil {
			return err
		}
		s.open[address] = c
	}
	_ = c.SetDeadline(time.Now().Add(load.Timeout)) // if this fails, Write fails too
	if _, err = c.Write(s.request); err == nil {
		err = read(c.reader)
	}
	if err != nil {
		_ = s.Close()
	}
	return err
}

func (s *sockets) dial(ctx context.Context, address string) (*socket, error) {
	// Use many source addresses, because a node divides its connection limit among client
	// addresses.
	source := &net.TCPAddr{IP: net.IPv4(127, 0, 0, byte(2+rand.IntN(250)))}
	dialer := net.Dialer{LocalAddr: source, Timeout: load.Timeout, KeepAlive: -1}
	c, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	if s.target.TLS != nil {
		c = tls.Client(c, s.target.TLS)
	}
	return &socket{c, bufio.NewReader(c)}, nil
}

func (s *sockets) Close() error {
	for _, c := range s.open {
		_ = c.Close()
	}
	clear(s.open)
	return nil
}
