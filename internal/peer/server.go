package peer

import (
	"errors"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/network"
)

// maxHandshakes limits how many connections may be in the handshake at once. Beyond the limit, the
// oldest handshake of the host with the most handshakes is ended. A real node needs only a few
// milliseconds, so a client that connects and sends nothing cannot lock nodes out.
const maxHandshakes = 256

// handshakeLimit returns the limit on concurrent handshakes, given the process's limit on open
// files (0 if unknown). It keeps unauthenticated clients from using up a low file limit.
func handshakeLimit(files uint64) int {
	if files == 0 {
		return maxHandshakes
	}
	return int(min(maxHandshakes, files/8))
}

// Server owns the peer port of a node. It runs one goroutine that accepts connections, and up to
// about maxHandshakes goroutines for handshakes. They start in Serve, and Close waits for them to
// exit.
type Server struct {
	handshakeLimit int

	port     net.Listener
	security *Security
	log      *slog.Logger
	api      *Endpoint     // receives the connections of the kinds API and Relay
	done     chan struct{} // closed by the first stop
	running  sync.WaitGroup
	missed   atomic.Pointer[missedReplica]
	refused  atomic.Uint64
	mu       struct {
		sync.Mutex
		closed      bool
		replicas    map[wire.Shard]*Endpoint // by shard
		handshaking []*pending               // the oldest first; once closed none is added
		failures    map[Reason]failures
	}
}

// Serve takes over l. self gives this node's identity at the time of each handshake; it is called
// from many goroutines and must not block. security and log may be nil.
func Serve(l net.Listener, self func() Identity, security *Security, log *slog.Logger) *Server {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	s := &Server{
		port:           l,
		security:       security,
		log:            log,
		done:           make(chan struct{}),
		handshakeLimit: handshakeLimit(network.OpenFiles()),
	}
	s.api = newEndpoint(s, self, nil, API, Relay)
	s.mu.replicas, s.mu.failures = map[wire.Shard]*Endpoint{}, map[Reason]failures{}
	s.running.Add(1)
	go s.accept()
	return s
}

// Refused returns how many connections were refused so far, in a handshake or by a full relay. It
// does not count connections to a replica that the node does not have, which are normal.
func (s *Server) Refused() uint64 { return s.refused.Load() }

// missedReplica is a refused connection to a replica that the node does not have.
type missedReplica struct {
	by Identity
	at time.Time
}

// pending is a connection in the handshake. Its fields are guarded by the server's mutex.
type pending struct {
	conn     net.Conn
	from     string // host
	accepted bool   // the dialer is about to be told that it is accepted
	ended    bool   // the handshake was ended to make space for another
}

// MissedBy returns the identity of the last replica that tried to reach a replica which this node
// does not have, if that attempt was less than within ago. This is how a node that has lost its
// data learns that it used to belong to a cluster.
func (s *Server) MissedBy(within time.Duration) (by Identity, missed bool) {
	last := s.missed.Load()
	if last == nil || time.Since(last.at) > within {
		return Identity{}, false
	}
	return last.by, true
}

// API gives the connections of kind API, after their handshake. It is the same listener each time;
// closing it does not close the port.
func (s *Server) API() net.Listener { return s.api.Listener(API) }

// Close closes the port, all listeners and the connections that were not accepted, and waits for
// the goroutines. Accepted connections stay open. It may be called twice.
func (s *Server) Close() error {
	err := s.stop()
	s.running.Wait()
	return err
}

func (s *Server) stop() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.closed {
		return nil
	}
	s.mu.closed = true
	close(s.done)
	for _, p := range s.mu.handshaking {
		_ = p.conn.SetDeadline(time.Unix(1, 0)) // wakes the blocked reader, so that the handshake fails
	}
	s.api.closeListeners()
	for _, e := range s.mu.replicas {
		e.closeListeners()
	}
	return s.port.Close()
}

// accept takes connections until the port is closed.
func (s *Server) accept() {
	defer s.running.Done()
	var pause time.Duration
	for {
		conn, err := s.port.Accept()
		switch {
		case err == nil:
			pause = 0
			s.running.Add(1)
			go s.handshake(conn)
			continue
		case errors.Is(err, net.ErrClosed):
			// Someone else may have closed the port. Stop in any case, so that nobody waits forever
			// on our listeners.
			_ = s.stop()
			return
		}
		pause = min(max(2*pause, 5*time.Millisecond), time.Second)
		s.log.Warn("cannot accept peer connections at the moment",
			"address", s.port.Addr().String(), "error", err, "again_in", pause)
		select { // most likely out of file descriptors: they come back as connections end
		case <-time.After(pause):
		case <-s.done:
			return
		}
	}
}

// beginHandshake sets the deadline of a handshake. If too many are under way, it ends one.
// It returns nil when the server is closed.
func (s *Server) beginHandshake(conn net.Conn) *pending {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.closed || conn.SetDeadline(time.Now().Add(handshakeTimeout)) != nil {
		return nil
	}
	if len(s.mu.handshaking) >= s.handshakeLimit {
		if i := s.leastWelcome(); i >= 0 {
			oldest := s.mu.handshaking[i]
			oldest.ended = true
			_ = oldest.conn.SetDeadline(time.Unix(1, 0)) // wakes its reader
			s.mu.handshaking = slices.Delete(s.mu.handshaking, i, i+1)
		}
	}
	from, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
	p := &pending{conn: conn, from: from}
	s.mu.handshaking = append(s.mu.handshaking, p)
	return p
}

// leastWelcome returns the index of the handshake to end: the oldest one that is not accepted yet,
// from the host with the most handshakes. It returns -1 if there is none.
func (s *Server) leastWelcome() int {
	hosts := map[string]int{}
	for _, p := range s.mu.handshaking {
		hosts[p.from]++
	}
	found := -1
	for i, p := range s.mu.handshaking {
		if !p.accepted && (found < 0 || hosts[p.from] > hosts[s.mu.handshaking[found].from]) {
			found = i
		}
	}
	return found
}

// accepts marks the handshake as accepted, which protects it from being ended to make space. It
// reports false if the handshake has already been ended.
func (s *Server) accepts(p *pending) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	p.accepted = !p.ended
	return p.accepted
}

// endHandshake unregisters a handshake and clears the connection's deadline. It reports false if
// the handshake was ended or the server was closed in the meantime.
func (s *Server) endHandshake(p *pending) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.Index(s.mu.handshaking, p); i >= 0 {
		s.mu.handshaking = slices.Delete(s.mu.handshaking, i, i+1)
	}
	return !p.ended && !s.mu.closed && p.conn.SetDeadline(time.Time{}) == nil
}
