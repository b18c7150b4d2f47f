package shortage

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/store"
)

// Load is a client that causes a shortage. [Cluster.CleanUp] deletes its keys.
type Load struct {
	Cluster
	Mode  string // variant of the client
	Bytes int    // a size; its meaning depends on the client
	Count int    // a number of writes or of requests
	// Began is called once, when the client has had its first effect.
	Began func()
}

// FillUp adds l.Bytes to each shard, or less if the shard refuses more for lack of memory.
func (l Load) FillUp(ctx context.Context) error {
	const valuesPerShard = 40 // small enough to reach the wanted size within a few percent
	writer := l.connect(callTimeout)
	defer writer.Close()
	var writing sync.WaitGroup
	for shard := range l.Shards {
		writing.Go(func() {
			for i := range valuesPerShard {
				key := l.keyIn(shard, fmt.Sprint(greedyPrefix, "fill/", i))
				value := make([]byte, max(0, l.Bytes/valuesPerShard-len(key)-store.RowOverhead))
				if putUnlessFull(ctx, writer, key, value) {
					l.Began()
				}
			}
		})
	}
	writing.Wait()
	return ctx.Err()
}

// putUnlessFull repeats a put until it succeeds. It returns false if the put is refused for lack of
// memory, or ctx ends.
func putUnlessFull(ctx context.Context, writer *client.Client, key string, value []byte) (isStored bool) {
	_ = untilItSucceeds(ctx, func() error { // the result is in isStored
		_, err := writer.Put(ctx, key, value)
		if isStored = err == nil; codeOf(err) == wire.CodeMemoryQuota {
			return nil
		}
		return err
	})
	return isStored
}

// The modes of WriteLarge.
const (
	AsPut         = "put"
	AsTransaction = "transaction" // the bytes are divided among four values
)

// WriteLarge sends l.Count writes of l.Bytes each to shard 0, one after the other. It sends each
// write only once, so that the simulator knows how many bytes the links must carry.
func (l Load) WriteLarge(ctx context.Context) error {
	once := l.connectWithoutRetries(10 * time.Second)
	defer once.Close()
	l.Began()
	for i := 0; i < l.Count && ctx.Err() == nil; i++ {
		key := func(part int) string { return l.keyIn(0, fmt.Sprint(greedyPrefix, "large/", i, "/", part)) }
		// The results do not matter: a link may be too slow for the time limit of a request.
		if l.Mode != AsTransaction {
			_, _ = once.Put(ctx, key(0), make([]byte, l.Bytes))
			continue
		}
		var puts []client.Op
		for part := range 4 {
			puts = append(puts, client.OpPut(key(part), []byte(strings.Repeat("x", l.Bytes/4))))
		}
		_, _ = once.Transact(ctx, client.Transaction{Then: puts})
	}
	return nil
}

// CleanUp deletes the keys of all clients of this package. Without keys that expire, the shards
// then write no further log entries.
func (c Cluster) CleanUp(ctx context.Context) error {
	administrator := c.connect(10 * time.Second)
	defer administrator.Close()
	return untilItSucceeds(ctx, func() error {
		_, greedyErr := administrator.DeletePrefix(ctx, greedyPrefix, nil)
		_, modestErr := administrator.DeletePrefix(ctx, modestPrefix, nil)
		return errors.Join(greedyErr, modestErr)
	})
}
