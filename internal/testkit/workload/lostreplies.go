package workload

import (
	"context"
	"math/rand/v2"
	"net"
	"sync/atomic"

	"github.com/kvorum/kvorum/client"
)

// losingReplies gives the programs clients that lose some replies and do not retry. Otherwise a
// call ends as unknown only in an outage, which locks and leases do not survive.
func losingReplies(programs ...program) (changed []program) {
	for _, run := range programs {
		changed = append(changed, func(p *application) {
			var connections atomic.Uint64
			seed, lossy := p.random.Uint64(), *p
			lossy.client = p.newClient(p.number, func(c *client.Config) {
				c.Retry.MaxAttempts = 1
				c.Dial = func(ctx context.Context, address string) (net.Conn, error) {
					conn, err := p.dial(ctx, address)
					if err != nil {
						return nil, err
					}
					return &breakingConn{conn, 2 + rand.New(rand.NewPCG(seed, connections.Add(1))).IntN(24)}, nil
				}
			})
			defer lossy.client.Close()
			run(&lossy)
		})
	}
	return changed
}

// breakingConn fails after some reads, when the next data have arrived. It allows one reader.
type breakingConn struct {
	net.Conn
	readsLeft int
}

func (c *breakingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.readsLeft--; c.readsLeft < 0 {
		return 0, net.ErrClosed
	}
	return n, err
}
