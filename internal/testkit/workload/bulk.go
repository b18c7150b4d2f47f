package workload

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// bulkKeys is more keys than fit into one page of a listing, and more than one log entry can delete
// or expire.
const bulkKeys = 1150

// storeInBulk stores many keys, nearly all in one shard, and removes them by a prefix delete or by
// expiry. It returns after the first complete round, because one round takes as much CPU time as a
// whole short run.
func (p *application) storeInBulk() {
	for round := 0; p.sleep(time.Duration(p.random.IntN(3000)) * time.Millisecond); round++ {
		prefix, ttl := fmt.Sprintf("%sbulk%d/", applicationPrefix, round), oneOf(p.random, 0, 0, longestShortTTL)
		if _, err := p.keysWithPrefix(prefix); err != nil {
			continue
		}
		called := time.Now()
		keys, ok := p.putMany(prefix, ttl)
		if !ok {
			continue
		}
		p.succeeded(BulkChecked)
		p.eventually(func() error {
			listed, err := p.keysWithPrefix(prefix)
			if err == nil && (ttl == 0 || time.Since(called) < p.leastLife(ttl)) && !slices.Equal(listed, keys) {
				p.Broken(ListingExact.errorf("a listing of %s has %d keys, which are not the %d that were stored",
					prefix, len(listed), len(keys)))
			}
			return err
		})
		p.succeeded(BulkChecked)
		p.sleep(ttl)
		p.eventually(func() error { return p.removeMany(prefix, ttl == 0) })
		p.succeeded(BulkChecked)
		return
	}
}

// putMany stores bulkKeys keys and returns them in order. ok reports whether all of them were
// stored.
func (p *application) putMany(prefix string, ttl time.Duration) (keys []string, ok bool) {
	var puts []wire.BatchOperation
	var id wire.WriteID
	for i := range bulkKeys {
		last := '0' + 24*(i%3) // these last bytes select the same shard if the number of shards divides 24
		if i%16 == 0 {
			last += i % 7
		}
		keys = append(keys, fmt.Sprintf("%s%04d%c", prefix, i, last))
		id = client.NextWriteID(id)
		puts = append(puts, wire.BatchOperation{
			Op:              "put",
			Key:             []byte(keys[i]),
			TTLMilliseconds: uint64(ttl.Milliseconds()),
			WriteID:         id,
		})
	}
	// Resend the failed puts, as kvorum import does. CodeWriteIDPassed means that an earlier
	// attempt has already executed the put.
	for len(puts) > 0 && p.next() {
		var failed []wire.BatchOperation
		for i, r := range sendAsBatch(p.client, puts) {
			if r.outcome != wire.Applied && r.code != wire.CodeWriteIDPassed {
				failed = append(failed, puts[i])
			}
		}
		puts = failed
	}
	return keys, len(puts) == 0
}

// removeMany deletes the keys with the prefix if byDelete is set, and returns nil if they are gone.
func (p *application) removeMany(prefix string, byDelete bool) error {
	if byDelete {
		if _, err := p.client.DeletePrefix(context.Background(), prefix, nil); err != nil {
			return PrefixDelete.errorf("%v", err)
		}
	}
	for item, err := range p.client.List(context.Background(), client.ListOptions{Prefix: prefix, Limit: 1}) {
		switch {
		case err != nil:
			return ListingExact.errorf("no listing succeeds: %v", err)
		case !byDelete:
			return ExpiryProgress.errorf("%s is still there", item.Key)
		}
		p.Broken(PrefixDelete.errorf("%s is left after a delete of the prefix %s", item.Key, prefix))
	}
	return nil
}

func (p *application) keysWithPrefix(prefix string) (keys []string, _ error) {
	for item, err := range p.client.List(context.Background(), client.ListOptions{Prefix: prefix}) {
		if err != nil {
			return nil, ListingExact.errorf("no listing succeeds: %v", err)
		}
		keys = append(keys, item.Key)
	}
	return keys, nil
}
