package peer

import (
	"fmt"
	"net"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// Endpoint receives the connections for one replica of this node, or those for the node itself.
type Endpoint struct {
	server    *Server
	self      func() Identity
	admit     func(Kind, Identity) error // nil admits every peer
	listeners map[Kind]*listener         // read only
}

func newEndpoint(s *Server, self func() Identity, admit func(Kind, Identity) error, kinds ...Kind) *Endpoint {
	e := &Endpoint{server: s, self: self, admit: admit, listeners: map[Kind]*listener{}}
	for _, kind := range kinds {
		e.listeners[kind] = newListener(s.port.Addr())
	}
	return e
}

// Open makes the node accept Raft and control connections for its replica of a shard. self is
// called in each handshake to get the replica's identity. admit decides whether to accept a peer
// that has passed all other checks. To refuse the peer it should return a *Refusal; any other error
// is turned into a refusal with the reason NotMember. Both functions are called concurrently and
// must not block. Open fails if the shard already has an endpoint.
func (s *Server) Open(
	shard wire.Shard, self func() Identity, admit func(kind Kind, from Identity) error,
) (*Endpoint, error) {
	e := newEndpoint(s, self, admit, Raft, Control)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.replicas[shard] != nil {
		return nil, fmt.Errorf("this node already has a replica of shard %d", shard)
	}
	s.mu.replicas[shard] = e
	if s.mu.closed {
		e.closeListeners()
	}
	return e, nil
}

// Listener gives the connections of one kind, after their handshake; nil for a kind that the
// endpoint does not receive.
func (e *Endpoint) Listener(kind Kind) net.Listener {
	if l := e.listeners[kind]; l != nil {
		return l
	}
	return nil
}

// Close refuses further connections, and closes those that were not accepted. Accepted connections
// stay open.
func (e *Endpoint) Close() {
	e.server.mu.Lock()
	defer e.server.mu.Unlock()
	for shard, open := range e.server.mu.replicas {
		if open == e {
			delete(e.server.mu.replicas, shard)
		}
	}
	e.closeListeners()
}

func (e *Endpoint) closeListeners() {
	for _, l := range e.listeners {
		_ = l.Close()
	}
}

// endpoint returns the endpoint that a hello is addressed to, or a refusal if there is none. If
// several things are wrong, the most fundamental one is reported.
func (s *Server) endpoint(h hello) (*Endpoint, *Refusal) {
	node := s.api.self()
	if h.from.Cluster != node.Cluster {
		return nil, &Refusal{
			WrongCluster,
			fmt.Sprintf("this is %s, you are %s: check --cluster and the peer addresses of both", node, h.from),
		}
	}
	switch h.kind {
	case API, Relay:
		return s.api, nil // Endpoint.check verifies the target node later
	case Raft, Control:
		s.mu.Lock()
		defer s.mu.Unlock()
		if e := s.mu.replicas[h.targetShard]; e != nil {
			return e, nil
		}
		s.missed.Store(&missedReplica{h.from, time.Now()})
		return nil, &Refusal{
			NoReplica, fmt.Sprintf("node %q has no replica of shard %d, or not yet", node.Node, h.targetShard),
		}
	}
	return nil, &Refusal{
		BadVersion,
		fmt.Sprintf("node %q does not know connections of %s: run the same kvorum on both", node.Node, h.kind),
	}
}
