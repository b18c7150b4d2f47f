package workload

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/network"
	lin "github.com/kvorum/kvorum/linearizability"
)

// ReadAll reads every key through every endpoint with linearizable reads. Call it after the last
// fault, to end a history. It retries each read until it succeeds or ctx ends, so an error means
// that the cluster is not serving requests.
func ReadAll(ctx context.Context, c Config, r Recorder) error {
	c.fillDefaults()
	var failures []error
	for i, endpoint := range c.Endpoints {
		cl, err := client.New(client.Config{
			Endpoints:      []string{endpoint},
			Dial:           DialOnly(network.Dial, endpoint),
			Token:          c.Token,
			TLS:            c.TLS,
			Timeout:        c.OperationTimeout,
			AttemptTimeout: c.AttemptTimeout,
		})
		if err != nil {
			return fmt.Errorf("workload: %w", err)
		}
		w := &worker{
			Config:   c,
			number:   c.First + i,
			recorder: r,
			client:   cl,
			random:   rand.New(rand.NewPCG(c.Seed, uint64(i))),
		}
		for _, key := range c.Keys {
			err := w.until(ctx, func() *lin.Operation {
				return &lin.Operation{Key: key, Client: w.number, Kind: lin.Get}
			})
			if err != nil {
				failures = append(failures, fmt.Errorf("%s: read %q: %w", endpoint, key, err))
				break // ctx has ended, and each further key could take a whole OperationTimeout
			}
		}
		_ = cl.Close()
	}
	return errors.Join(failures...)
}

// WriteAll writes every key once more, and repeats each write until it is acknowledged or ctx ends.
// It uses one client with all endpoints.
func WriteAll(ctx context.Context, c Config, r Recorder) error {
	c.fillDefaults()
	w, err := newWorker(c, c.First, false, r)
	if err != nil {
		return err
	}
	defer w.client.Close()
	var failures []error
	for _, key := range c.Keys {
		put := func() *lin.Operation {
			o := &lin.Operation{Key: key, Client: w.number, Kind: lin.Put}
			w.fillWrite(o)
			return o
		}
		if err := w.until(ctx, put); err != nil {
			failures = append(failures, fmt.Errorf("write %q: %w", key, err))
		}
	}
	return errors.Join(failures...)
}

// until executes operations from next until one has a result.
func (w *worker) until(ctx context.Context, next func() *lin.Operation) error {
	for {
		o := next()
		w.execute(o)
		if o.Output.Result != "" {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(50 * time.Millisecond):
		}
	}
}
