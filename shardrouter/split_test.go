package shardrouter_test

import (
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/shardrouter"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

func TestSplitGoesOnWithoutAllPreparations(t *testing.T) {
	accept := func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "{}") }
	hang := func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
	}
	conflict := refuse(wire.CodeConflict, "")
	for name, c := range map[string]struct {
		prepare [3]http.HandlerFunc
		epoch   uint64 // of the old shard; the split has 2
		goesOn  bool
	}{
		"one node hangs":                {[3]http.HandlerFunc{accept, accept, hang}, 1, true},
		"two fail":                      {[3]http.HandlerFunc{accept, conflict, hang}, 1, false},
		"two fail, but it was executed": {[3]http.HandlerFunc{accept, conflict, hang}, 2, true},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			var advanced atomic.Bool
			advance := func(w http.ResponseWriter, r *http.Request) { advanced.Store(true); accept(w, r) }
			nodes := []*fakeNode{newFakeNode(t, "a", 0), newFakeNode(t, "b", 0), newFakeNode(t, "c", 0)}
			members := []wire.Member{member(nodes[0]), member(nodes[1]), member(nodes[2])}
			table := store.Table{Shards: map[store.Shard][]store.Member{}}
			for i, n := range nodes {
				table.Shards[0] = append(table.Shards[0], store.Member(members[i]))
				n.set(func() {
					n.key, n.epoch, n.table = n.accept, c.epoch, fakeTable(4, func(int) uint32 { return 0 }, map[uint32][]wire.Member{0: members})
					n.other = map[string]http.HandlerFunc{wire.PathNewReplica: c.prepare[i], replica.PathSplit: accept, replica.PathAdvanceSplit: advance}
				})
			}
			nodes[0].set(func() { nodes[0].role = "leader" })
			r, base := startRouter(t, shardrouter.Config{Seeds: []string{nodes[0].address}, RequestTimeout: time.Second})
			eventually(t, "the table is known", func() error {
				if r, err := writeThrough(t, base, "/v1/kv/a"); err != nil || r.status != http.StatusOK {
					return fmt.Errorf("%d %v", r.status, err)
				}
				return nil
			})
			err := r.AdvanceSplit(t.Context(), table, store.Split{NewShard: 2, Epoch: 2, State: store.SplitPlanned})
			if advanced.Load() != c.goesOn {
				t.Errorf("it goes on: %t (%v)", advanced.Load(), err)
			}
		})
	}
}
