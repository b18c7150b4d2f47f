package kvorumtest_test

import (
	"errors"
	"testing"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/election"
	"github.com/kvorum/kvorum/client/lease"
	"github.com/kvorum/kvorum/client/lock"
	"github.com/kvorum/kvorum/client/queue"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/kvorumtest"
)

func TestNodeIsReadyAndEmptyAndEndsWithItsTest(t *testing.T) {
	for range 2 {
		var kv *client.Client
		t.Run("create", func(t *testing.T) {
			kv = kvorumtest.Start(t)
			notReady := kv.Health(t.Context(), "ready")
			if _, err := kv.Create(t.Context(), "a", make([]byte, wire.MaxValueBytes)); err != nil || notReady != nil {
				t.Error(notReady, err)
			}
		})
		if kv.Health(t.Context(), "live") == nil {
			t.Error("the node still runs")
		}
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func TestZeroOptionsWork(t *testing.T) {
	ctx, kv := t.Context(), kvorumtest.Start(t)
	jobs := must(queue.New(kv, "jobs", queue.Options{}))
	must(jobs.Add(ctx, nil))
	if err := errors.Join(
		must(jobs.Take(ctx)).Done(ctx),
		must(lock.Acquire(ctx, kv, "report", lock.Options{})).Release(ctx),
		must(election.Campaign(ctx, kv, "scheduler", "me", 0)).Resign(ctx),
		must(lease.Grant(ctx, kv, "", 0)).End(ctx),
	); err != nil {
		t.Error(err)
	}
	for item, err := range kv.List(ctx, client.ListOptions{}) {
		t.Errorf("left behind: %q (%v)", item.Key, err)
	}
}

// BenchmarkStart includes the first write and the stop. The goal is less than a second.
func BenchmarkStart(b *testing.B) {
	for b.Loop() {
		node := kvorumtest.StartNode(b)
		must(node.Client().Put(b.Context(), "a", nil))
		if err := node.Close(); err != nil {
			b.Fatal(err)
		}
	}
}
