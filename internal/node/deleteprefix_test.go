//go:build integration

package node_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

// TestPrefixIsDeletedWhileShardsSplit: keys are in one shard when a request begins, and in another
// one when their turn comes. It needs seconds of full load in real time.
func TestPrefixIsDeletedWhileShardsSplit(t *testing.T) {
	c := newCluster(t, testcluster.Options{Nodes: 1})
	c.replicasOn("n1", 2)
	if _, err := c.client.Put(t.Context(), "kept", nil); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	failures := make(chan error, 2)
	repeat := func(do func(context.Context, *client.Client) error) {
		// The client would hide a refusal by sending the request again.
		kv, err := client.New(client.Config{
			Endpoints: []string{"http://" + c.Node("n1").APIAddress()},
			Retry:     client.RetryPolicy{MaxAttempts: 1},
		})
		for err == nil && ctx.Err() == nil {
			err = do(context.WithoutCancel(ctx), kv)
		}
		failures <- err
	}
	go repeat(storeAndDelete)
	go repeat(func(ctx context.Context, kv *client.Client) error { // so often that each split comes in between
		_, err := kv.DeletePrefix(ctx, "none/", nil)
		return err
	})
	for shard := range wire.Shard(4) {
		c.split(shard)
	}
	cancel()
	if err := errors.Join(<-failures, <-failures, storeAndDelete(t.Context(), c.client)); err != nil {
		t.Fatal(err)
	}
}

// storeAndDelete stores more keys than one log entry removes, deletes them, and looks what is left.
func storeAndDelete(ctx context.Context, kv *client.Client) error {
	operations := make([]client.Op, 5000)
	for i := range operations {
		operations[i] = client.OpPut(fmt.Sprintf("gone/%d%c", i, i), nil)
	}
	results, err := kv.Batch(ctx, operations)
	if err != nil {
		return err
	}
	for _, r := range results {
		if r.Outcome != wire.Applied {
			return r.Err
		}
	}
	first := uint64(len(operations)) // keys that the first request deleted
	deleted, err := kv.DeletePrefix(ctx, "gone/", func(deleted uint64) { first = min(first, deleted) })
	if err != nil || deleted != uint64(len(operations)) || first != deleted {
		return fmt.Errorf("%d keys deleted, %d by the first request, want %d: %w", deleted, first, len(operations), err)
	}
	for item, err := range kv.List(ctx, client.ListOptions{}) {
		if err != nil || item.Key != "kept" {
			return fmt.Errorf("%q is left: %w", item.Key, err)
		}
	}
	return nil
}
