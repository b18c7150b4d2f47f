package workload

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/network"
	lin "github.com/kvorum/kvorum/linearizability"
)

// AvailabilityProbe writes at a fixed interval, to measure when a shard executes writes.
type AvailabilityProbe struct {
	Credentials
	First int // number of the first client; there is one client for each key
	// Endpoints are base URLs. Each client uses only one, so that a node that hangs does not delay
	// the puts to others.
	Endpoints []string
	Keys      []string // each client writes one of these keys
	Every     time.Duration
	// Limit is the timeout of a put. Each client writes once every len(Keys) * Every. That interval
	// should be clearly longer than Limit, because a client that is still waiting for a reply skips
	// its turn.
	Limit time.Duration
}

// Run begins a put every interval until ctx ends, whether or not earlier ones have returned. It
// returns when the last put has ended, at most Limit later.
func (b AvailabilityProbe) Run(ctx context.Context, r Recorder) error {
	turns := make([]chan struct{}, 0, len(b.Keys))
	var clients sync.WaitGroup
	defer clients.Wait()
	for i, key := range b.Keys {
		endpoint := b.Endpoints[i%len(b.Endpoints)]
		cl, err := client.New(client.Config{
			Endpoints:      []string{endpoint},
			Dial:           DialOnly(network.Dial, endpoint),
			Token:          b.Token,
			TLS:            b.TLS,
			Timeout:        b.Limit,
			AttemptTimeout: b.Limit,
		})
		if err != nil {
			return fmt.Errorf("workload: %w", err)
		}
		turn := make(chan struct{})
		defer close(turn) // before the Wait above
		turns = append(turns, turn)
		w := &worker{Config: Config{OperationTimeout: b.Limit}, number: b.First + i, recorder: r, client: cl}
		clients.Go(func() {
			defer cl.Close()
			for range turn {
				w.written++
				w.execute(&lin.Operation{
					Key:    key,
					Client: w.number,
					Kind:   lin.Put,
					Input:  lin.Input{Value: fmt.Sprintf("%d-%d", w.number, w.written)},
				})
			}
		})
	}
	ticker := time.NewTicker(b.Every)
	defer ticker.Stop()
	for i := 0; ; i++ {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		select {
		case turns[i%len(turns)] <- struct{}{}:
		default:
		}
	}
}
