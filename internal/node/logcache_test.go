package node_test

import (
	"bytes"
	"testing"

	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

// TestReplicasShareTheLogCache: a node must not need more memory for log entries with each split.
func TestReplicasShareTheLogCache(t *testing.T) { memnet.Test(t, testReplicasShareTheLogCache) }

func testReplicasShareTheLogCache(t *testing.T) {
	const limit, valueBytes = 1 << 20, 32 << 10
	tuning := node.DevTuning()
	tuning.LogCacheBytes = limit
	c := newCluster(t, inMemory(1, node.Config{Tuning: tuning}))
	c.replicasOn("n1", 2)
	fillAndCheck := func() {
		t.Helper()
		for i := range 2 * limit / valueBytes {
			key := string([]byte{'k', 'a' + byte(i%4)}) // one for each of four shards
			if _, err := c.client.Put(t.Context(), key, bytes.Repeat([]byte("v"), valueBytes)); err != nil {
				t.Fatal(err)
			}
		}
		if got := cachedBytes(t, c.Node("n1")); got > limit || got < limit/2 {
			t.Errorf("%d replicas cache %.0f bytes, want almost %d", len(c.Node("n1").Replicas().All()), got, limit)
		}
	}
	fillAndCheck()
	c.split(0)
	c.split(1)
	fillAndCheck()
}

// cachedBytes is the size of the log caches of all replicas.
func cachedBytes(t *testing.T, n *testcluster.Node) (sum float64) {
	families, err := n.Registry().Gather()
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
