package load

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
)

var (
	// ErrWrong marks a reply that a correct system never gives. It makes the whole run fail.
	ErrWrong = errors.New("wrong reply")
	// ErrRefused marks a request that an overloaded system has certainly not executed.
	ErrRefused = errors.New("refused")
)

// RetryAfter is ErrRefused, with the time for which the system asks its client to wait.
type RetryAfter time.Duration

func (RetryAfter) Error() string { return ErrRefused.Error() }
func (RetryAfter) Unwrap() error { return ErrRefused }

// Pair is a key with its value.
type Pair struct{ Key, Value []byte }

// Client is what one goroutine uses to reach a system.
type Client interface {
	// Put stores the pairs with one request, and returns nil only if all are acknowledged.
	Put(ctx context.Context, pairs []Pair) error
	// Get returns a value that is valid until the next call. An absent key is ErrWrong.
	Get(ctx context.Context, key []byte) ([]byte, error)
}

// Operation is what a request does. It is either Get, or the number of puts in the request.
type Operation int

// These are the operations that the scenarios use. Batch is 128 because that is the most operations
// that etcd accepts in a transaction by default.
const (
	Get   Operation = 0
	Put   Operation = 1
	Batch Operation = 128
)

// caller sends one request at a time.
type caller struct {
	client Client
	data   *Data
	choose func() int // the number of the next key
	stamp  int
	key    []byte
	pairs  []Pair // of the latest request; empty for gets
	stored bool   // pairs were acknowledged
}

func (c *caller) call(ctx context.Context) error {
	number := c.choose()
	if len(c.pairs) == 0 {
		return c.get(ctx, number)
	}
	// Space the keys evenly so that they are distinct, because etcd refuses a transaction that
	// writes a key twice.
	step := c.data.Keys / len(c.pairs)
	for i := range c.pairs {
		c.data.set(&c.pairs[i], (number+i*step)%c.data.Keys, c.stamp)
	}
	err := c.client.Put(ctx, c.pairs)
	c.stored = err == nil
	return err
}

func (c *caller) get(ctx context.Context, number int) error {
	c.key = AppendKey(c.key[:0], number)
	value, err := c.client.Get(ctx, c.key)
	if err != nil {
		return err
	}
	return c.data.check(number, c.key, value)
}

// readBack checks the caller's last acknowledged put, to detect a system that acknowledges puts but
// drops them.
func (c *caller) readBack(ctx context.Context) error {
	if !c.stored {
		return nil
	}
	last := c.pairs[len(c.pairs)-1]
	value, err := c.client.Get(ctx, last.Key)
	if err == nil && !bytes.Equal(value, last.Value) {
		return fmt.Errorf("%w: the put of %s was acknowledged, but it has the value %.40q", ErrWrong, last.Key, value)
	}
	return err
}

// Fill stores all keys in batches, and returns the duration of the slowest batch. It stops at the
// first error.
func Fill(ctx context.Context, clients []Client, data *Data) (time.Duration, error) {
	const size = int(Batch)
	slowest := make([]time.Duration, len(clients))
	group, ctx := errgroup.WithContext(ctx)
	for n, client := range clients {
		group.Go(func() error {
			pairs := make([]Pair, size)
			for first := n * size; first < data.Keys && ctx.Err() == nil; first += len(clients) * size {
				pairs = pairs[:min(size, data.Keys-first)]
				for i := range pairs {
					data.set(&pairs[i], first+i, 0)
				}
				start := time.Now()
				if err := client.Put(ctx, pairs); err != nil {
					return fmt.Errorf("loading keys: %w", err)
				}
				slowest[n] = max(slowest[n], time.Since(start))
			}
			return ctx.Err()
		})
	}
	err := group.Wait()
	return slices.Max(slowest), err
}

// Verify reads count keys at equal distances, the last key first, and checks their values.
func Verify(ctx context.Context, client Client, data *Data, count int) error {
	c := caller{client: client, data: data}
	for i := range count {
		if err := c.get(ctx, data.Keys-1-i*data.Keys/count); err != nil {
			return err
		}
	}
	return nil
}
