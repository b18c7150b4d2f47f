package peer

import (
	"errors"
	"fmt"
	"net"
	"time"
)

// handshake does the server's half of the handshake, and passes the connection to its listener or
// closes it.
func (s *Server) handshake(bare net.Conn) {
	defer s.running.Done()
	p := s.beginHandshake(bare)
	if p == nil {
		bare.Close()
		return
	}
	var l *listener
	var from Identity
	hadCluster := s.api.self().ClusterID != ""
	conn, err := s.security.accept(bare)
	if err == nil {
		l, from, err = s.answer(p, conn)
	}
	open := s.endHandshake(p)
	switch {
	case l != nil && open && err == nil:
		if !hadCluster && from.ClusterID != "" {
			conn = &uncheckedConn{Conn: conn, self: s.api.self, from: from}
		}
		l.put(&Conn{Conn: conn, Peer: from})
		return
	case l != nil:
		l.release()
	}
	bare.Close()
	s.report(bare, from, err)
}

// answer reads the hello and replies to it. If it returns a listener, it has reserved an entry in
// that listener's queue, and the caller must use or release the entry even if there is also an
// error.
func (s *Server) answer(p *pending, conn net.Conn) (*listener, Identity, error) {
	payload, err := readFrame(conn, typeHello)
	var other *versionError
	if errors.As(err, &other) {
		return nil, Identity{}, reply(conn, answer{refusal: &Refusal{BadVersion, other.Error()}})
	}
	if err != nil {
		return nil, Identity{}, err
	}
	h, err := decodeHello(payload)
	if err != nil {
		return nil, Identity{}, err
	}
	e, refusal := s.endpoint(h)
	if refusal != nil {
		return nil, h.from, reply(conn, answer{refusal: refusal})
	}
	self := e.self()
	if err := checkLengths(self.Cluster, self.Node, self.Disk, self.ClusterID); err != nil {
		return nil, h.from, err
	}
	if refusal := e.check(h, self); refusal != nil {
		return nil, h.from, reply(conn, answer{refusal: refusal})
	}
	l := e.listeners[h.kind]
	if refusal := l.reserve(); refusal != nil {
		return nil, h.from, reply(conn, answer{refusal: refusal})
	}
	if !s.accepts(p) {
		return l, h.from, errTooMany
	}
	return l, h.from, reply(conn, answer{self: self})
}

var errTooMany = errors.New("the handshake was ended because too many handshakes were in progress")

// check returns why the endpoint refuses a connection, or nil.
func (e *Endpoint) check(h hello, self Identity) *Refusal {
	if refusal := (Target{Shard: h.targetShard, Node: h.targetNode}).mismatch(h.kind, self.Cluster,
		self); refusal != nil {
		return refusal
	}
	if h.kind.isForReplica() && h.from.Shard != self.Shard {
		return &Refusal{
			WrongShard,
			fmt.Sprintf("this is %s, you are %s: replicas of different shards have nothing to say to each other",
				self, h.from),
		}
	}
	if refusal := self.checkCluster(h.from); refusal != nil {
		return refusal
	}
	if e.admit == nil {
		return nil
	}
	err := e.admit(h.kind, h.from)
	if err == nil {
		return nil
	}
	var refusal *Refusal
	if errors.As(err, &refusal) {
		return refusal
	}
	return &Refusal{NotMember, err.Error()}
}

// reply sends a. If a is a refusal that was sent, it is returned as the error.
func reply(conn net.Conn, a answer) error {
	if _, err := conn.Write(encodeFrame(typeAnswer, a.encode())); err != nil {
		return fmt.Errorf("send the answer: %w", err)
	}
	if a.refusal != nil {
		return a.refusal
	}
	return nil
}

// report logs a failed handshake. A refusal points to a mistake in somebody's configuration, so it
// is logged as a warning. A connection that simply ends may be a port check or a crashed peer, and
// is logged only at debug level.
func (s *Server) report(conn net.Conn, from Identity, err error) {
	remote := conn.RemoteAddr().String()
	var refusal *Refusal
	switch {
	case errors.As(err, &refusal) && refusal.Reason != NoReplica:
		// NoReplica is normal while a replica is being created or after its removal
		if count, due := s.countFailure(refusal.Reason); due {
			s.log.Warn("refused a peer", "count", count, "remote", remote, "node", from.Node, "cluster", from.Cluster,
				"shard", from.Shard, "reason", refusal.Reason.String(), "detail", refusal.Detail)
		}
	case errors.Is(err, errTLS):
		if count, due := s.countFailure(notOfCluster); due {
			s.log.Warn("refused connections that do not come from a node of this cluster",
				"count", count, "last", remote, "error", err)
		}
	}
	s.log.Debug("peer handshake failed", "remote", remote, "error", err)
}

// warningInterval is the minimum time between two warnings about handshakes that failed for the
// same reason. Without it, anyone who can reach the port could fill the log.
const warningInterval = time.Minute

// notOfCluster is the key under which failed TLS handshakes are counted. It is never sent to a
// peer.
const notOfCluster Reason = 0

// failures are the handshakes that have failed for one reason since the last warning.
type failures struct {
	count  int
	warned time.Time
}

// countFailure reports whether a warning is due, and how many failures it stands for.
func (s *Server) countFailure(reason Reason) (count int, due bool) {
	s.refused.Add(1)
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.mu.failures[reason]
	f.count++
	if count, due = f.count, time.Since(f.warned) >= warningInterval; due {
		f = failures{warned: time.Now()}
	}
	s.mu.failures[reason] = f
	return count, due
}
