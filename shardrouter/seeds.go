package shardrouter

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/kvorum/kvorum/wire"
)

const (
	maxSeedsAtOnce = 8 // how many are asked at the same time
	// how long answers may be shared: many requests may look for the same shard
	seedsFresh = 200 * time.Millisecond
)

// askSeeds asks the nodes at the seed addresses for their shards, with members and leaders, and
// remembers them. This is how the cluster is found at the start, and again when all addresses in
// the table have changed. Requests at the same time share one round.
func (r *Router) askSeeds(ctx context.Context) {
	r.seeds.get(ctx, seedsFresh, func() (struct{}, bool) {
		r.askAllSeeds(ctx)
		return struct{}{}, ctx.Err() == nil
	})
}

func (r *Router) askAllSeeds(ctx context.Context) {
	r.forAllSeeds(ctx, func(report wire.NodeReport) {
		for _, status := range report.Replicas {
			r.learnMembers(status)
			if status.Role == "leader" {
				r.leaders.learn(status.Shard, status.Node)
			}
		}
	})
}

// forAllSeeds calls use with the report of each seed that answers, from several goroutines.
func (r *Router) forAllSeeds(ctx context.Context, use func(wire.NodeReport)) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var asking sync.WaitGroup
	slots := make(chan struct{}, maxSeedsAtOnce)
	for _, address := range r.cfg.Seeds {
		slots <- struct{}{}
		asking.Go(func() {
			defer func() { <-slots }()
			var report wire.NodeReport
			if err := r.ask(ctx, target{address: address}, http.MethodGet, pathReport, nil, &report); err == nil {
				use(report)
			}
		})
	}
	asking.Wait()
}
