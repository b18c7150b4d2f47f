package growth

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

// Keys that are stored before a change give the shards their size. Nobody writes them again, so all
// must be there at the end.
const (
	storedPrefix = "p"
	firstShards  = 3
	lastBytes    = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
	valueBytes   = 100
	batchSize    = 1000
	loaders      = 4
)

func storedKey(number int) string {
	return fmt.Sprintf("%s%08d%c", storedPrefix, number, lastBytes[number%len(lastBytes)])
}

func storedValue(key string) string { return key + strings.Repeat("v", valueBytes-len(key)) }

// storedKeys returns the total number of keys to store: Keys for each initial shard of the cluster.
func (r *run) storedKeys(c *cluster.Cluster) int { return r.Keys * int(c.Shards()) }

// store stores Keys keys for each of the first shards.
func (r *run) store(ctx context.Context, c *cluster.Cluster) error {
	all := r.storedKeys(c)
	r.Say("storing %d keys", all)
	var next atomic.Int64
	var storing sync.WaitGroup
	failures := make([]error, loaders)
	for i := range loaders {
		storing.Go(func() { failures[i] = storeBatches(ctx, c.Endpoints(), &next, all) })
	}
	storing.Wait()
	return errors.Join(failures...)
}

func storeBatches(ctx context.Context, endpoints []string, next *atomic.Int64, all int) error {
	kv, err := client.New(client.Config{Endpoints: endpoints, Timeout: startTimeout})
	if err != nil {
		return err
	}
	defer kv.Close()
	for {
		first := int(next.Add(batchSize)) - batchSize
		if first >= all {
			return nil
		}
		var batch []client.Op
		for number := first; number < min(first+batchSize, all); number++ {
			key := storedKey(number)
			batch = append(batch, client.OpPut(key, []byte(storedValue(key))))
		}
		if err := storeBatch(ctx, kv, batch); err != nil {
			return err
		}
	}
}

// storeBatch stores a batch, and retries if any of its operations was not applied, because a leader
// can lose its leadership on a busy host. Retrying is safe because each key is always written with
// the same value.
func storeBatch(ctx context.Context, kv *client.Client, batch []client.Op) (err error) {
	const attempts = 3
	for range attempts {
		var results []client.Result
		if results, err = kv.Batch(ctx, batch); err != nil {
			continue
		}
		failed := slices.IndexFunc(results, func(r client.Result) bool { return r.Outcome != wire.Applied })
		if failed < 0 {
			return nil
		}
		err = fmt.Errorf("a key could not be stored: %w", results[failed].Err)
	}
	return err
}

// countLost lists all stored keys and returns how many are missing or have another value.
func (r *run) countLost(ctx context.Context, c *cluster.Cluster) (lost int, err error) {
	kv, err := client.New(client.Config{Endpoints: []string{c.Nodes[0].URL()}, Timeout: startTimeout})
	if err != nil {
		return 0, err
	}
	defer kv.Close()
	number, all := 0, r.storedKeys(c)
	for item, err := range kv.List(ctx, client.ListOptions{Prefix: storedPrefix}) {
		if err != nil {
			return lost, err
		}
		for number < all && storedKey(number) < item.Key {
			number, lost = number+1, lost+1
		}
		if number == all || storedKey(number) != item.Key || storedValue(item.Key) != string(item.Value) {
			lost++
		}
		number++
	}
	return lost + max(0, all-number), nil
}
