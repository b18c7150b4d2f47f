package workload

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/kvorum/kvorum/client"
)

// auditSnapshots checks that no snapshot has a part of a transfer without the rest.
func (p *application) auditSnapshots() {
	for p.next() {
		for range 3 { // successive listings catch different phases of the transfers that began at the same tick
			items, err := listItems(p.client, client.ListOptions{
				Prefix:   applicationPrefix + "account-",
				Snapshot: true,
			})
			if p.check(err); err != nil {
				break
			}
			if sum := balanceOf(items); sum != 0 {
				p.Broken(ListingSnapshot.errorf("the accounts have %d together in a snapshot, want 0", sum))
			}
			p.succeeded(SnapshotAudited)
		}
	}
}

// keySeries is a series of numbered keys in different shards. Each key is created only after the
// previous one was acknowledged, so a snapshot must never show a gap in the series.
type keySeries struct{ acknowledged atomic.Int64 }

const seriesPrefix = applicationPrefix + "series/"

func seriesKey(n int64) string { return fmt.Sprintf("%s%09d", seriesPrefix, n) }

func (s *keySeries) write(p *application) {
	for p.next() {
		for range 4 {
			_, err := p.client.Put(context.Background(), seriesKey(s.acknowledged.Load()), nil)
			if p.check(err); err != nil {
				break
			}
			s.acknowledged.Add(1)
		}
	}
}

func (s *keySeries) read(p *application) {
	for p.next() {
		before := s.acknowledged.Load()
		next := max(0, before-3)
		items, err := listItems(p.client, client.ListOptions{
			Prefix:   seriesPrefix,
			Start:    seriesKey(next),
			KeysOnly: true,
			Snapshot: true,
		})
		if p.check(err); err != nil {
			continue
		}
		for len(items) > 0 && items[0].Key == seriesKey(next) {
			items, next = items[1:], next+1
		}
		if len(items) > 0 || next < before {
			p.Broken(ListingSnapshot.errorf(
				"a snapshot lacks %q and has %d later keys; %d keys were acknowledged before it",
				seriesKey(next), len(items), before))
		}
		p.succeeded(SeriesListed)
	}
}
