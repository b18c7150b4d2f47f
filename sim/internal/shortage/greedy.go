package shortage

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/kvorum/kvorum/client"
)

// The modes of BeGreedy.
const (
	Stores   = "store"    // stores values until not even the smallest value fits
	Renews   = "renew"    // renews the expiry of a large value, many times in one batch
	Floods   = "flood"    // sends many puts at the same time, each in a request of its own
	Remember = "remember" // sends many writes with new idempotency keys
)

// GreedyModes lists the modes of BeGreedy.
func GreedyModes() []string { return []string{Stores, Renews, Floods, Remember} }

// BeGreedy runs an application that takes as much of one resource as it gets, until ctx ends. It
// ignores all refusals. Its values have l.Bytes, and it sends l.Count operations at a time.
func (l Load) BeGreedy(ctx context.Context) (err error) {
	if l.Cluster, err = l.asApplication(ctx, "greedy", greedyPrefix); err != nil {
		return err
	}
	writer := l.connect(callTimeout)
	defer writer.Close()
	switch l.Mode {
	case Stores:
		l.storeWithoutEnd(ctx, writer)
	case Renews:
		l.renewLargeValue(ctx, writer)
	case Floods:
		l.flood(ctx)
	case Remember:
		l.useIdempotencyKeys(ctx, writer)
	default:
		return fmt.Errorf("a greedy client has no mode %q", l.Mode)
	}
	return nil
}

func (l Load) storeWithoutEnd(ctx context.Context, writer *client.Client) {
	var writing sync.WaitGroup
	defer writing.Wait()
	for shard := range l.Shards {
		writing.Go(func() {
			stored := 0
			fill := func(bytes int) {
				for putUnlessFull(ctx, writer, l.keyIn(shard, fmt.Sprint(greedyPrefix, stored)), make([]byte, bytes)) {
					stored++
					l.Began()
				}
			}
			for bytes := l.Bytes; bytes > 0; bytes /= 8 {
				fill(bytes)
			}
			everyTurn(ctx, 1, 0, func() { fill(1) })
		})
	}
}

func (l Load) renewLargeValue(ctx context.Context, writer *client.Client) {
	key := l.keyIn(0, greedyPrefix+"renewed")
	if !putUnlessFull(ctx, writer, key, make([]byte, l.Bytes)) {
		return
	}
	l.Began()
	renewals := slices.Repeat([]client.Op{client.OpSetExpiry(key, lockTTL)}, l.Count)
	everyTurn(ctx, Period, 0, func() { _, _ = writer.Batch(ctx, renewals) })
}

func (l Load) flood(ctx context.Context) {
	writers := make([]*client.Client, l.Count) // one client would combine the puts into an auto-batch
	for i := range writers {
		writers[i] = l.only(l.Endpoints[0]).connectWithoutRetries(callTimeout)
		defer writers[i].Close()
	}
	l.Began()
	everyTurn(ctx, Period, 0, func() {
		var writing sync.WaitGroup
		for i, writer := range writers {
			key := l.keyIn(i%l.Shards, greedyPrefix+"flooded")
			writing.Go(func() { _, _ = writer.Put(ctx, key, make([]byte, l.Bytes)) })
		}
		writing.Wait()
	})
}

func (l Load) useIdempotencyKeys(ctx context.Context, writer *client.Client) {
	used := 0
	l.Began()
	everyTurn(ctx, Period, 0, func() {
		puts := make([]client.Op, l.Count)
		for i := range puts {
			used++
			key := l.keyIn(i%l.Shards, fmt.Sprint(greedyPrefix, "remembered/", i))
			puts[i] = client.OpPut(key, nil, client.IdempotencyKey(fmt.Sprint("greedy-", used)))
		}
		_, _ = writer.Batch(ctx, puts)
	})
}
