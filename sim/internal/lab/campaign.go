package lab

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/schedule"
)

// Campaign says which seeds to run, and how.
type Campaign struct {
	From, To uint64
	Workers  int
	Defaults schedule.Defaults
	Without  []string // oracles that are switched off; only for Hunt
	Find     []string // texts to look for in the logs; only for Lab.Campaign
	// Done is called after each run, one call at a time. If it returns false, no further seed
	// begins, but Done is still called for those that are running.
	Done func(*schedule.Schedule, *sim.Result) bool
}

// Size is the number of seeds.
func (c Campaign) Size() int { return int(c.To - c.From + 1) }

// Campaign runs all seeds and returns the results, sorted by seed. Seeds begin in their order, so
// when one has ended, all lower ones have ended or are running.
func (l *Lab) Campaign(ctx context.Context, c Campaign) []*sim.Result {
	return c.run(ctx, func(s *schedule.Schedule) *sim.Result { return l.result(ctx, Task{Schedule: s, Find: c.Find}) })
}

func (c Campaign) run(ctx context.Context, one func(*schedule.Schedule) *sim.Result) []*sim.Result {
	var (
		mu      sync.Mutex
		results []*sim.Result
		workers sync.WaitGroup
		begun   = 0
		enough  bool
	)
	take := func() (uint64, bool) {
		mu.Lock()
		defer mu.Unlock()
		if begun == c.Size() || enough || ctx.Err() != nil {
			return 0, false
		}
		begun++
		return c.From + uint64(begun-1), true
	}
	for range max(1, c.Workers) {
		workers.Go(func() {
			for {
				seed, ok := take()
				if !ok {
					return
				}
				s := Draw(seed, c.Defaults)
				r := one(s)
				// save memory: there may be thousands of results
				r.History, r.Commits, r.Annotations, r.Report = nil, nil, nil, nil
				mu.Lock()
				results = append(results, r)
				if c.Done != nil && !c.Done(s, r) {
					enough = true
				}
				r.Viewer = nil // only Done gets it
				mu.Unlock()
			}
		})
	}
	workers.Wait()
	slices.SortFunc(results, func(a, b *sim.Result) int { return cmp.Compare(a.Seed, b.Seed) })
	return results
}
