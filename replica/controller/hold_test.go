package controller

import (
	"context"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// TestHeldWritesWait: writes that come during a hold are applied after it, whether it was released
// or ended by itself; and nobody can begin the next one at once.
func TestHeldWritesWait(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 1, nil)
		s.allReady()
		c := s.nodes[0]
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		for _, release := range []bool{true, false} {
			s.mustPut("a", "before")
			before := c.View().Index()
			eventually(t, "writes are held", func() bool { return c.HoldWrites(ctx, "backup") == nil })
			held := time.Now()
			waiting := c.Start(put("a", "during"))
			if queued, _ := c.queue.queued(); queued != 1 || c.View().Index() != before {
				t.Errorf("%d writes wait, and the index went from %d to %d", queued, before, c.View().Index())
			}
			if err := c.HoldWrites(ctx, "another"); wire.AsError(err).Code != wire.CodeOverloaded {
				t.Errorf("a second hold: %v", err)
			}
			c.ReleaseWrites("another")
			if queued, _ := c.queue.queued(); queued != 1 {
				t.Error("another id released the writes")
			}
			if release {
				c.ReleaseWrites("backup")
			}
			if _, err := waiting.Wait(ctx); err != nil {
				t.Error(err)
			}
			if took := time.Since(held); release == (took >= MaxHold) {
				t.Errorf("released: %v; the write was applied after %v", release, took)
			}
		}
		if err := c.HoldWrites(ctx, "backup"); err == nil {
			t.Error("a hold began right after one of a second")
		}
	})
}

// TestForgettingWaitsForABackup: other ends of transactions go on during a hold. This one comes
// later than they do, and would change the index that the backup compares.
func TestForgettingWaitsForABackup(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 1, nil)
		s.allReady()
		c := s.nodes[0]
		must(t, c.HoldWrites(t.Context(), "backup"))
		defer c.ReleaseWrites("backup")
		c.Start(store.Command{Kind: store.CommandForget, Key: []byte("a"), Transaction: &store.Transaction{}})
		if queued, _ := c.queue.queued(); queued != 1 {
			t.Errorf("%d writes wait", queued)
		}
	})
}
