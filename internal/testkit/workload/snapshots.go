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
		for range 3 { // they meet different steps of the transfers that began at the same tick
			items, err := listItems(p.client, client.ListOptions{Prefix: applicationPrefix + "account-", Snapshot: true})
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

// keySeries is numbered keys in different shards. Each is created after the one before was
// acknowledged, so there is a gap at no moment.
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
		items, err := listItems(p.client, client.ListOptions{Prefix: seriesPrefix, Start: seriesKey(next), KeysOnly: true, Snapshot: true})
		if p.check(err); err != nil {
			continue
		}
		for len(items) > 0 && items[0].Key == seriesKey(next) {
			items, next = items[1:], next+1
		}
		if len(items) > 0 || next < before {
			p.Broken(ListingSnapshot.errorf("a snapshot lacks %q and has %d later keys; %d keys were acknowledged before it", seriesKey(next), len(items), before))
		}
		p.succeeded(SeriesListed)
	}
}
