package rpc

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"
)

// These limits apply to the connections to one node, separately for each pool. When all connections
// are in use, further requests wait without being sent.
const (
	maxConnections     = 1024
	maxIdleConnections = 256
	// idleTimeout is shorter than the servers' idle timeout, so that it is always the client that
	// closes an idle connection. If a server closed a connection while a request is on its way, the
	// request's outcome would be unknown.
	idleTimeout = 30 * time.Second
)

// newTransport speaks HTTP/1.1 over connections of the peer protocol.
func newTransport(d *dialer) *http.Transport {
	return &http.Transport{
		DialContext: func(ctx context.Context, _, host string) (net.Conn, error) {
			to, err := decodeHost(host)
			if err != nil {
				return nil, err
			}
			return d.dial(ctx, to)
		},
		DisableCompression:  true,
		MaxConnsPerHost:     maxConnections,
		MaxIdleConnsPerHost: maxIdleConnections,
		IdleConnTimeout:     idleTimeout,
		WriteBufferSize:     16 << 10,
		ReadBufferSize:      16 << 10,
	}
}

// host encodes the node's name and address as a host name, so that http.Transport pools connections
// by both.
func (e endpoint) host() string {
	return "n" + hex.EncodeToString([]byte(e.node)) + ".a" + hex.EncodeToString([]byte(e.address))
}

func decodeHost(hostPort string) (endpoint, error) {
	host, _, _ := strings.Cut(hostPort, ":")
	parts := strings.Split(host, ".")
	if len(parts) != 2 || !strings.HasPrefix(parts[0], "n") || !strings.HasPrefix(parts[1], "a") {
		return endpoint{}, fmt.Errorf("host %q is not a peer endpoint", hostPort)
	}
	node, err1 := hex.DecodeString(parts[0][1:])
	address, err2 := hex.DecodeString(parts[1][1:])
	if err := errors.Join(err1, err2); err != nil {
		return endpoint{}, fmt.Errorf("host %q is not a peer endpoint: %w", hostPort, err)
	}
	return endpoint{node: string(node), address: string(address)}, nil
}

// pool identifies a set of up to maxConnections connections to each node. Listings, backups and
// watches can occupy a connection for as long as a client likes. They have separate pools, so that
// they cannot use up the connections for ordinary requests.
type pool int

const (
	poolOfRequests pool = iota
	poolOfRows          // listings and backups
	poolOfWatches
	poolCount
)
