package controller

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/internal/testkit/memdir"
	"github.com/kvorum/kvorum/store"
)

// TestMetricsOfHalfOpenReplicaAreNotShown: a node serves /metrics while it opens a replica, whose
// disk, log and queue do not exist yet.
func TestMetricsOfHalfOpenReplicaAreNotShown(t *testing.T) {
	s := testShard{t: t, members: testMembers(1), folders: []string{memdir.New(t)}}
	c := &Controller{cfg: s.config(0)}
	c.fsm = &fsm{c: c, machine: store.New()}
	registry := prometheus.NewRegistry()
	newMetrics(c, registry)
	if shown, err := registry.Gather(); err != nil || len(shown) > 0 {
		t.Fatalf("%d metrics are shown, %v", len(shown), err)
	}
}
