package shardrouter

import (
	"context"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// splittingReplica splits at the first deletion, and refuses it. Each later one removes one key.
type splittingReplica struct {
	kv.Replica
	split func()
	left  store.BucketSet // that no deletion has covered
}

func (s *splittingReplica) Propose(_ context.Context, c store.Command, _ kv.LockPolicy) (kv.Applied, error) {
	if split := s.split; split != nil {
		s.split = nil
		split()
		return kv.Applied{}, &wire.Error{Code: wire.CodeSlotMoved}
	}
	s.left = s.left.Without(c.Deletion.Buckets)
	return kv.Applied{Result: store.Result{Count: 1}}, nil
}

// The first of two shards splits. The success of the second shard must not hide the refusal.
func TestPrefixDeletionFollowsASplit(t *testing.T) {
	withStubs(t, func(t *testing.T, c *stubCluster) {
		install := func(shards uint32) {
			table := wire.Table{
				Version:      uint64(shards),
				SlotFunction: store.LastByte.String(),
				Shards:       map[wire.Shard][]wire.Member{},
			}
			for slot := range wire.Shard(store.SlotCount) {
				shard := slot % 2
				if shards == 3 && slot%4 == 2 {
					shard = 2
				}
				table.Slots = append(table.Slots, shard)
				table.Shards[shard] = membersAt("n1")
			}
			c.dir.Install(table)
			c.leaders.Learn(wire.Shard(shards-1), "n1")
		}
		install(2)
		c.elect(c.n1)
		replica := &splittingReplica{split: func() { install(3) }, left: store.AllBuckets()}
		c.n1.data = replica
		if deleted, err := c.DeletePrefix(t.Context(), []byte("a")); deleted != 3 || err != nil || replica.left != "" {
			t.Errorf("%d keys deleted (%v), want one in each shard; places left out: %v", deleted, err, replica.left)
		}
	})
}
