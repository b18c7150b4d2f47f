package shardrouter

import (
	"context"
	"sync"
)

// Run keeps the slot table up to date until ctx ends.
// It joins its goroutines and closes the idle connections to other nodes.
func (r *Router) Run(ctx context.Context) error {
	var running sync.WaitGroup
	running.Go(func() { r.follower.run(ctx) })
	running.Go(func() { r.transactions.Run(ctx) })
	if r.cfg.Local != nil {
		running.Go(func() { r.search.run(ctx) })
	}
	running.Wait()
	r.peers.Close()
	return nil
}
