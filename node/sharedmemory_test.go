package node

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/kvorum/kvorum/internal/memnet"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/store"
)

// TestReplicasShareCacheAndHistory: a node must not need more memory for log entries and changes
// with each split.
func TestReplicasShareCacheAndHistory(t *testing.T) { memnet.Test(t, testReplicasShareCacheAndHistory) }

func testReplicasShareCacheAndHistory(t *testing.T) {
	const mib, valueBytes = 1 << 20, 32 << 10
	c := (&growingCluster{t: t, network: new(memnet.Network), tune: func(tuning *controller.Tuning) {
		tuning.LogCacheBytes, tuning.WatchHistoryBytes = 2*mib, 4*mib
	}}).begin(1)
	c.replicasOn("n1", 2)
	n, written := c.nodes["n1"], 0
	shard0 := n.replicas.Get(0).Controller()
	var slots store.SlotSet
	slots.Add('`') // 96: it stays in shard 0
	// keeps reports whether a watch could resume after so many bytes were written.
	keeps := func(size int) bool {
		before := shard0.View().Position(slots)
		for range size / valueBytes {
			written++
			if _, err := c.client.Put(t.Context(), fmt.Sprint(written, "`"), bytes.Repeat([]byte("v"), valueBytes)); err != nil {
				t.Fatal(err)
			}
		}
		_, kept := shard0.View().ChangesSince(before, slots)
		return kept
	}
	checkCache := func(limit float64) {
		t.Helper()
		if got := cachedBytes(t, n); got > limit || got < limit/2 {
			t.Errorf("%d replicas, of which one is busy, cache %.0f bytes; want almost %.0f", len(n.replicas.All()), got, limit)
		}
	}
	if !keeps(3 * mib) {
		t.Error("one of two replicas does not keep 3 MiB of changes")
	}
	checkCache(mib + 8<<10)
	for _, shard := range []uint32{0, 1, 0, 1, 2, 3} {
		c.split(shard)
	}
	if keeps(2 * mib) {
		t.Error("one of eight replicas keeps 2 MiB of changes; its part is 1.5 MiB")
	}
	if !keeps(mib) {
		t.Error("one of eight replicas does not keep 1 MiB of changes")
	}
	checkCache(mib/4 + 32<<10)
}

// cachedBytes is the size of the log caches of all replicas.
func cachedBytes(t *testing.T, n *Node) (sum float64) {
	families, err := n.registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, family := range families {
		for _, metric := range family.Metric {
			for _, label := range metric.Label {
				if family.GetName() == "kvorum_memory_bytes" && label.GetValue() == "log_cache" {
					sum += metric.GetGauge().GetValue()
				}
			}
		}
	}
	return sum
}
