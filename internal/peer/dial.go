package peer

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/kvorum/kvorum/internal/network"
)

// handshakeTimeout bounds connecting plus handshake at the dialer, and the handshake at the server.
const handshakeTimeout = 5 * time.Second

// DialFunc opens a connection to host:port; nil stands for network.Dial.
type DialFunc func(ctx context.Context, address string) (net.Conn, error)

// Dial connects to a node, and returns the stream and the node's identity. It gives up after 5 s,
// or when ctx ends. The returned stream has no deadline. If the node refuses the connection, or is
// not the intended node, the error wraps a *Refusal. Any error proves that nothing was sent on the
// stream.
func (s *Security) Dial(ctx context.Context, self Identity, kind Kind, to Target) (net.Conn, Identity, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	conn, theirs, err := s.dial(ctx, self, kind, to)
	var refusal *Refusal
	if err != nil && s != nil && s.optional && !errors.As(err, &refusal) && ctx.Err() == nil {
		s = nil
		conn, theirs, err = s.dial(ctx, self, kind, to)
	}
	if err != nil {
		return nil, Identity{}, fmt.Errorf("%s: %w", to, s.explain(err))
	}
	return conn, theirs, nil
}

func (s *Security) dial(ctx context.Context, self Identity, kind Kind, to Target) (net.Conn, Identity, error) {
	if to.Dial == nil {
		to.Dial = network.Dial
	}
	bare, err := to.Dial(ctx, to.Address)
	if err != nil {
		return nil, Identity{}, err
	}
	conn, err := s.connect(ctx, bare)
	if err != nil {
		bare.Close()
		return nil, Identity{}, err
	}
	theirs, err := handshake(ctx, conn, self, kind, to)
	if err != nil {
		bare.Close()
		return nil, Identity{}, err
	}
	return conn, theirs, nil
}

// handshake does the dialer's half of the handshake. After an error the connection cannot be used.
func handshake(ctx context.Context, conn net.Conn, self Identity, kind Kind, to Target) (Identity, error) {
	if err := checkLengths(self.Cluster, self.Node, self.Disk, self.ClusterID, to.Node); err != nil {
		return Identity{}, err
	}
	// When ctx ends, wake a blocked Read or Write by setting a deadline in the past. Close would
	// race with the reader's use of conn.
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	theirs, err := exchange(conn, self, kind, to)
	if !stop() { // ctx ended: the deadline is in the past, or about to be
		return Identity{}, fmt.Errorf("handshake: %w", errors.Join(ctx.Err(), err))
	}
	return theirs, err
}

func exchange(conn net.Conn, self Identity, kind Kind, to Target) (Identity, error) {
	h := hello{kind: kind, from: self, targetShard: to.Shard, targetNode: to.Node}
	if _, err := conn.Write(encodeFrame(typeHello, h.encode())); err != nil {
		return Identity{}, fmt.Errorf("handshake: %w", err)
	}
	payload, err := readFrame(conn, typeAnswer)
	var other *versionError
	if errors.As(err, &other) {
		return Identity{}, &Refusal{BadVersion, other.Error()}
	}
	if err != nil {
		return Identity{}, fmt.Errorf("handshake: %w", err)
	}
	a, err := decodeAnswer(payload)
	if err != nil {
		return Identity{}, fmt.Errorf("handshake: %w", err)
	}
	if a.refusal != nil {
		return Identity{}, a.refusal
	}
	if refusal := to.mismatch(kind, self.Cluster, a.self); refusal != nil {
		return Identity{}, refusal
	}
	if refusal := a.self.checkCluster(self); refusal != nil {
		return Identity{}, refusal
	}
	return a.self, nil
}
