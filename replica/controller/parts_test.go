package controller

import (
	"fmt"
	"path/filepath"
	"runtime"
	"testing"
	"weak"

	"github.com/kvorum/kvorum/internal/testkit/memdir"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// partOf is what a shard with these voters hands to a new shard 1.
func partOf(t *testing.T, voters ...string) *store.SplitSnapshot {
	t.Helper()
	m := store.New()
	m.Configure(1, 1, voters, nil)
	for i, c := range []store.Command{
		{Kind: store.CommandInit, Identity: &store.Identity{Cluster: "test", ShardCount: 1, SlotFunction: store.LastByte, IdempotencyBytes: 1 << 20}},
		put("a", "1"),
		{Kind: store.CommandSplit, Split: &store.Split{NewShard: 1, Slots: store.SlotsOf('a'), Epoch: 2}},
	} {
		if _, err := m.Apply(uint64(2+i), 1, store.AppendEntry(nil, store.Entry{Commands: []store.Command{c}})); err != nil {
			t.Fatal(err)
		}
	}
	return m.View().SplitSnapshots()[0]
}

// A shard that was split off works while one of its nodes is down, also if nobody has met that
// node's replica yet.
func TestNewShardWorksWithoutAllItsNodes(t *testing.T) {
	part := partOf(t, "n0", "n1~a", "n2~b")
	s := &testShard{t: t, nodes: make([]*Controller, 3), change: func(i int, cfg *Config) {
		cfg.Shard, cfg.Node, cfg.ID, cfg.Part, cfg.Disks = 1, NodeOf(part.Members[i]), part.Members[i], part, map[string]string{"n0": "d0", "n1": "d1", "n2": "d2"}
	}}
	for i, id := range part.Members {
		l := s.listen("127.0.0.1:0")
		s.members = append(s.members, wire.Member{ID: id, PeerAddress: l.Addr().String()})
		s.folders = append(s.folders, filepath.Join(memdir.New(t), NodeOf(id)))
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { s.stop(i) })
	}
	s.start(0)
	s.start(1)
	leader := s.nodes[s.leader()]
	if row, found := leader.View().Get([]byte("a")); !found || string(row.Value) != "1" {
		t.Errorf("the row of the old shard: %q, %t", row.Value, found)
	}
}

func TestFirstStateIsFreedAfterTheFirstSnapshot(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 1, func(_ int, cfg *Config) {
			cfg.Shard, cfg.Part, cfg.Tuning.WatchHistoryBytes = 1, partOf(t, "n0"), 1
		})
		c := s.nodes[s.leader()]
		first := func() weak.Pointer[byte] {
			row, _ := c.View().Get([]byte("a"))
			return weak.Make(&row.Value[0])
		}()
		for i := range 300 { // more than the history of changes keeps
			s.mustPut("a", fmt.Sprint(i))
		}
		_, err := c.Snapshot(t.Context())
		must(t, err)
		if runtime.GC(); first.Value() != nil {
			t.Error("a row that was overwritten is still in memory")
		}
	})
}
