package peer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/network"
)

// A connection of kind Relay reaches a node through another node, if the direct link is broken.
// After the handshake with the relaying node, these bytes follow:
//
//	dialer -> relay   the length of the target's name in one byte, and the name
//	relay -> dialer   relayConnected, once the relay has a TCP connection to the target's peer port
//
// From then on the relay copies bytes in both directions. The dialer makes its own handshake with
// the target through that connection, so the relay needs no trust, and adds at most one hop.
const relayConnected = 1

const (
	// maxRelayed limits the connections that a node relays at once.
	maxRelayed       = 1024
	relayBufferBytes = 8 << 10 // for each direction of each connection
)

// relayLimit returns how many connections a node relays at once, given the process's limit on open
// files (0 if unknown). Each connection needs two files.
func relayLimit(files uint64) uint64 {
	if files == 0 {
		return maxRelayed
	}
	return min(maxRelayed, files/16)
}

// Through returns a DialFunc that reaches the peer port of the node named target through the node
// relay. The function ignores its address, because the relay knows where the target is.
func (s *Security) Through(self Identity, relay Target, target string) DialFunc {
	return func(ctx context.Context, _ string) (net.Conn, error) {
		if err := checkLengths(target); err != nil {
			return nil, err
		}
		conn, _, err := s.Dial(ctx, self, Relay, relay)
		if err != nil {
			return nil, err
		}
		stop := context.AfterFunc(ctx, func() { conn.Close() })
		var answer [1]byte
		if _, err = conn.Write(appendText(nil, target)); err == nil {
			_, err = io.ReadFull(conn, answer[:])
		}
		if !stop() || err != nil || answer[0] != relayConnected {
			conn.Close()
			return nil, fmt.Errorf("%s does not reach it either: %w", relay, errors.Join(errNotRelayed, ctx.Err()))
		}
		return conn, nil
	}
}

var errNotRelayed = errors.New("no connection was relayed")

// Relay serves the connections of kind Relay until ctx ends, and then closes them. addressOf
// returns the peer address of a node of the cluster, or "" for any other name. So nobody can reach
// other addresses through this node.
func (s *Server) Relay(ctx context.Context, addressOf func(node string) string, dial DialFunc) {
	listener := s.api.Listener(Relay)
	defer context.AfterFunc(ctx, func() { listener.Close() })()
	var running sync.WaitGroup
	defer running.Wait()
	tokens := make(chan struct{}, relayLimit(network.OpenFiles()))
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		select {
		case tokens <- struct{}{}:
			running.Go(func() {
				relay(ctx, conn, addressOf, dial)
				<-tokens
			})
		default:
			conn.Close()
			if count, due := s.countFailure(Busy); due {
				s.log.Warn("refused to relay more connections: repair the broken link that the status names",
					"count", count, "limit", cap(tokens))
			}
		}
	}
}

func relay(ctx context.Context, from net.Conn, addressOf func(node string) string, dial DialFunc) {
	defer from.Close()
	defer context.AfterFunc(ctx, func() { from.Close() })()
	to, err := connectToTarget(ctx, from, addressOf, dial)
	if err != nil {
		return // the dialer sees that its connection ends
	}
	defer context.AfterFunc(ctx, func() { to.Close() })()
	copyAndClose := func(dst, src net.Conn) {
		// The wrappers hide ReadFrom and WriteTo, which would allocate larger buffers.
		_, _ = io.CopyBuffer(struct{ io.Writer }{dst}, struct{ io.Reader }{src}, make([]byte, relayBufferBytes))
		dst.Close()
		src.Close()
	}
	var replies sync.WaitGroup
	replies.Go(func() { copyAndClose(from, to) })
	copyAndClose(to, from)
	replies.Wait()
}

// connectToTarget reads the name of the target, connects to it, and tells the dialer.
func connectToTarget(
	ctx context.Context, from net.Conn, addressOf func(node string) string, dial DialFunc,
) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	_ = from.SetDeadline(time.Now().Add(handshakeTimeout)) // fails only on a closed connection
	var length [1]byte
	if _, err := io.ReadFull(from, length[:]); err != nil {
		return nil, err
	}
	name := make([]byte, length[0])
	if _, err := io.ReadFull(from, name); err != nil {
		return nil, err
	}
	address := addressOf(string(name))
	if address == "" {
		return nil, errNotRelayed
	}
	to, err := dial(ctx, address)
	if err != nil {
		return nil, err
	}
	if _, err := from.Write([]byte{relayConnected}); err != nil {
		return nil, errors.Join(err, to.Close())
	}
	_ = from.SetDeadline(time.Time{})
	return to, nil
}
