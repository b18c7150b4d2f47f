package raftguard

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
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
	cfg      *Config
	received *atomic.Uint64 // counts the bytes of incoming requests
	accept   chan net.Conn
	done     context.Context // cancelled by Close, which also aborts all dials
	end      context.CancelFunc

	mu struct {
		sync.Mutex
		conns map[*raftConn]struct{}
	}
}

func newStreamLayer(cfg *Config, received *atomic.Uint64) *streamLayer {
	s := &streamLayer{cfg: cfg, received: received, accept: make(chan net.Conn)}
	s.done, s.end = context.WithCancel(context.Background())
	s.mu.conns = map[*raftConn]struct{}{}
	return s
}

// raftConn is a connection that its layer can close.
type raftConn struct {
	net.Conn
	layer    *streamLayer
	accepted bool
	shape    messageShape
}

// Read implements net.Conn. It checks the received bytes with messageShape, and closes an accepted
// connection that misses the deadline of setReadDeadline.
func (c *raftConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.accepted {
		c.layer.received.Add(uint64(n))
	}
	if refusal := c.shape.check(b[:n]); refusal != nil {
		return 0, refusal
	}
	if c.accepted && errors.Is(err, os.ErrDeadlineExceeded) {
		c.Conn.Close()
	}
	return n, err
}

// Close implements net.Conn.
func (c *raftConn) Close() error {
	c.layer.mu.Lock()
	delete(c.layer.mu.conns, c)
	c.layer.mu.Unlock()
	return c.Conn.Close()
}

func (s *streamLayer) keep(conn net.Conn, accepted bool) (net.Conn, error) {
	c := &raftConn{Conn: conn, layer: s, accepted: accepted}
	c.shape = messageShape{requests: accepted, values: valueScanner{maxBytes: s.cfg.MaxMessageBytes}}
	s.mu.Lock()
	over := s.done.Err() != nil
	if !over {
		s.mu.conns[c] = struct{}{}
	}
	s.mu.Unlock()
	if over {
		conn.Close()
		return nil, net.ErrClosed
	}
	return c, nil
}

// Dial implements raft.StreamLayer.
func (s *streamLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(s.done, timeout)
	defer cancel()
	conn, err := s.cfg.Dial(ctx, string(address))
	if err != nil {
		return nil, err
	}
	return s.keep(conn, false)
}

// Accept implements net.Listener. Connections come from Handle.Accept, which outlives an instance.
func (s *streamLayer) Accept() (net.Conn, error) {
	select {
	case conn := <-s.accept:
		return s.keep(conn, true)
	case <-s.done.Done():
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (s *streamLayer) Close() error {
	s.mu.Lock()
	s.end()
	conns := s.mu.conns
	s.mu.conns = map[*raftConn]struct{}{}
	s.mu.Unlock()
	for c := range conns {
		c.Conn.Close()
	}
	return nil
}

// snapshotReader adds a timeout to the reading of a snapshot that a peer sends. Raft reads the
// snapshot on its main loop, without a deadline. If the sender or the network failed during the
// transfer, the replica could neither vote nor follow a leader until the kernel gave up on the
// connection.
type snapshotReader struct {
	io.Reader
	layer *streamLayer
	most  time.Duration // the longest wait for the next bytes
}

// Read implements io.Reader. It cannot tell which connection carries the snapshot, so it sets the
// deadline on all accepted connections. That may close idle connections, which is harmless because
// their senders dial again.
func (r snapshotReader) Read(b []byte) (int, error) {
	r.layer.setReadDeadline(time.Now().Add(r.most))
	n, err := r.Reader.Read(b)
	r.layer.setReadDeadline(time.Time{})
	return n, err
}

// setReadDeadline sets the deadline for the next bytes on all accepted connections; the zero time
// removes it.
func (s *streamLayer) setReadDeadline(deadline time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.mu.conns {
		if c.accepted {
			_ = c.SetReadDeadline(deadline) // fails only if the connection is closed
		}
	}
}

// Addr implements net.Listener. Raft takes this as its own address, which is the replica's id.
func (s *streamLayer) Addr() net.Addr { return replicaAddress(s.cfg.Raft.LocalID) }

type replicaAddress string

func (replicaAddress) Network() string  { return "kvorum" }
func (a replicaAddress) String() string { return string(a) }
