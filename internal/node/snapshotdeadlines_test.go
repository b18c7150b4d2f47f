package node_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

// TestSnapshotWhileKeysExpireAllTheTime lists keys of which one reaches its deadline in every
// millisecond, in the order of their names. A snapshot must have all keys from some key on.
func TestSnapshotWhileKeysExpireAllTheTime(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const keys = 4000
		var shaper memnet.Shaper
		cluster := testcluster.New(t, testcluster.Options{
			Nodes:   3,
			Network: new(memnet.Network),
			Shaper:  &shaper,
			Config:  node.Config{ShardCount: 6},
		})
		for i, n := range cluster.Nodes { // so that the shards see each step at different times
			shaper.Set(n.Host, memnet.Link{Delay: time.Duration(3*i) * time.Millisecond})
		}
		c := testcluster.Connect(t, client.Config{
			Endpoints: []string{"http://" + cluster.Nodes[0].APIAddress()},
			Dial:      cluster.Dial,
			Retry:     client.RetryPolicy{MaxAttempts: 1},
		})
		first := time.Now().Add(5 * time.Second).Truncate(time.Millisecond)
		var puts []client.Op
		for i := range keys {
			deadline := first.Add(time.Duration(i) * time.Millisecond)
			puts = append(puts, client.OpPut(fmt.Sprintf("s:%04d", i), nil, client.ExpiresAt(deadline)))
		}
		if _, err := c.Batch(t.Context(), puts); err != nil {
			t.Fatal(err)
		}
		for round := range 3 {
			time.Sleep(time.Until(first.Add(time.Duration(round) * time.Second)))
			begun := time.Now()
			var items []client.Item
			for item, err := range c.List(t.Context(), client.ListOptions{Prefix: "s:", Snapshot: true}) {
				if err != nil {
					t.Fatal(err)
				}
				items = append(items, item)
			}
			for i, item := range items {
				if want := puts[keys-len(items)+i].Key(); item.Key != want {
					t.Fatalf("item %d is %s, want %s: the shards were read at different times", i, item.Key, want)
				}
			}
			// This is the time of the snapshot: the deadline of the last key that is missing.
			at := first.Add(time.Duration(keys-len(items)-1) * time.Millisecond)
			if at.Before(begun.Truncate(time.Millisecond)) || at.After(time.Now()) {
				t.Errorf("a listing from %v to %v shows the time %v", begun, time.Now(), at)
			}
		}
	})
}
