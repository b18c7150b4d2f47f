package driver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/kvorum/kvorum/bench/load"
	"github.com/kvorum/kvorum/client"
)

// NewKvorumClient returns kvorum's Go client with its default settings, for the first address.
func NewKvorumClient(target Target) (*client.Client, error) {
	config := client.Config{
		Endpoints: []string{target.URL(target.Addresses[0])},
		TLS:       target.TLS,
		Token:     target.Token,
	}
	if target.NoRetries {
		config.Retry.MaxAttempts = 1
	}
	return client.New(config)
}

// KvorumLibrary lets all clients share one Go client of kvorum. It does not support batches.
func KvorumLibrary(target Target, clients int) (*Pool, error) {
	shared, err := NewKvorumClient(target)
	if err != nil {
		return nil, err
	}
	return &Pool{slices.Repeat([]load.Client{kvorumLibrary{shared}}, clients), []io.Closer{shared}}, nil
}

type kvorumLibrary struct{ shared *client.Client }

func (c kvorumLibrary) Put(ctx context.Context, pairs []load.Pair) error {
	if len(pairs) != 1 {
		return errors.ErrUnsupported
	}
	written, err := c.shared.Put(ctx, string(pairs[0].Key), pairs[0].Value)
	if err != nil {
		return err
	}
	return checkRevision(int64(written.Revision))
}

func (c kvorumLibrary) Get(ctx context.Context, key []byte) ([]byte, error) {
	item, err := c.shared.Get(ctx, string(key))
	if errors.Is(err, client.ErrNotFound) {
		return nil, fmt.Errorf("%w: %s is absent", load.ErrWrong, key)
	}
	return item.Value, err
}

func checkRevision(revision int64) error {
	if revision == 0 {
		return fmt.Errorf("%w: a put without a revision", load.ErrWrong)
	}
	return nil
}
