package trial

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/kvorum/kvorum/internal/testkit/workload"
)

// A long trial has many keys. They are read in groups, each with its own time limit, so that their
// number cannot look like a cluster that does not answer.
const (
	keysOfGroup  = 100
	finalReaders = 16
)

// readAll reads every key at every endpoint, and returns the first failure. The many keys of the
// probes are read only once: the states of all replicas are compared anyway.
func (c *clients) readAll(ctx context.Context, endpoints []string) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var reading sync.WaitGroup
	busy := make(chan struct{}, finalReaders)
	read := func(endpoint string, keys []string) {
		for group := range slices.Chunk(keys, keysOfGroup) {
			if ctx.Err() != nil {
				return
			}
			config := workload.Config{Credentials: c.credentials, Seed: c.config.Seed, First: c.next, Endpoints: []string{endpoint}, Keys: group}
			c.next++
			busy <- struct{}{}
			reading.Go(func() {
				defer func() { <-busy }()
				if err := c.config.limits.awaitRecovery(ctx, func(ctx context.Context) error { return workload.ReadAll(ctx, config, c.rec) }); err != nil {
					fail(fmt.Errorf("client %d, %d keys from %q: %w", config.First, len(group), group[0], err))
				}
			})
		}
	}
	for _, endpoint := range endpoints {
		read(endpoint, c.keys())
	}
	read(endpoints[0], c.probeKeys)
	reading.Wait()
	return context.Cause(ctx)
}
