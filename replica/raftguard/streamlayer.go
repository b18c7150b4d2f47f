package raftguard

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// streamLayer provides raft's connections. Raft's addresses are replica ids, which are resolved at
// each dial, so a member can come back with a different network address.
//
// Close closes all connections. When raft shuts down, it waits for outstanding answers and for any
// snapshot that it is receiving, and with a frozen or unreachable peer that would take several RPC
// timeouts.
type streamLayer struct {
	cfg     *Config
	traffic *Traffic
	started time.Time
	accept  chan *acceptedConn
	done    context.Context // cancelled by Close, which also aborts all dials
	end     context.CancelFunc

	mu struct {
		sync.Mutex
		conns map[net.Conn]struct{} // each is an *acceptedConn or a *dialedConn
	}
}

func newStreamLayer(cfg *Config, traffic *Traffic) *streamLayer {
	s := &streamLayer{cfg: cfg, traffic: traffic, started: time.Now(), accept: make(chan *acceptedConn)}
	s.done, s.end = context.WithCancel(context.Background())
	s.mu.conns = map[net.Conn]struct{}{}
	return s
}

// now returns a monotonic time that fits into an atomic integer.
func (s *streamLayer) now() time.Duration { return time.Since(s.started) }

// keep registers a new connection, or closes it if the layer is closed.
func (s *streamLayer) keep(conn net.Conn) (net.Conn, error) {
	s.mu.Lock()
	over := s.done.Err() != nil
	if !over {
		s.mu.conns[conn] = struct{}{}
	}
	s.mu.Unlock()
	if over {
		conn.Close()
		return nil, net.ErrClosed
	}
	return conn, nil
}

func (s *streamLayer) forget(conn net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.mu.conns, conn)
}

// Dial implements raft.StreamLayer. Raft's timeout is always 0; see newTransport.
func (s *streamLayer) Dial(address raft.ServerAddress, _ time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(s.done, s.cfg.RPCTimeout)
	defer cancel()
	conn, err := s.cfg.Dial(ctx, string(address))
	if err != nil {
		return nil, err
	}
	return s.keep(newDialedConn(conn, s))
}

// offer waits until Accept takes a connection from the member sender. It closes the connection if
// the layer is closed or ctx ends first.
func (s *streamLayer) offer(ctx context.Context, conn net.Conn, sender string) {
	select {
	case s.accept <- newAcceptedConn(conn, s, sender):
	case <-s.done.Done():
		conn.Close()
	case <-ctx.Done():
		conn.Close()
	}
}

// Accept implements net.Listener. Connections come from Handle.Accept, which outlives an instance.
func (s *streamLayer) Accept() (net.Conn, error) {
	select {
	case conn := <-s.accept:
		return s.keep(conn)
	case <-s.done.Done():
		return nil, net.ErrClosed
	}
}

// hasConnectionFrom reports whether an open connection has brought bytes from sender within the
// given time.
func (s *streamLayer) hasConnectionFrom(sender string, within time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for conn := range s.mu.conns {
		if c, ok := conn.(*acceptedConn); ok && c.sender == sender && s.now()-time.Duration(c.readAt.Load()) < within {
			return true
		}
	}
	return false
}

// Close implements net.Listener.
func (s *streamLayer) Close() error {
	s.mu.Lock()
	s.end()
	conns := s.mu.conns
	s.mu.conns = map[net.Conn]struct{}{}
	s.mu.Unlock()
	for conn := range conns {
		conn.Close()
	}
	return nil
}

// Addr implements net.Listener. Raft takes this as its own address, which is the replica's id.
func (s *streamLayer) Addr() net.Addr { return replicaAddress(s.cfg.Raft.LocalID) }

type replicaAddress string

func (replicaAddress) Network() string  { return "kvorum" }
func (a replicaAddress) String() string { return string(a) }
