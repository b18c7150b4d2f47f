package trial

import (
	"testing"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

func TestOldRoutesAreNoProof(t *testing.T) {
	shards := []wire.ShardStatus{{Shard: 0, Leader: "n1"}, {Shard: 1, Leader: "n1"}}
	for name, c := range map[string]struct {
		write  cluster.Access // for shard 1
		proved bool
	}{
		"in step":          {cluster.Access{Shard: "s1", Asked: "n1"}, true},
		"before the split": {cluster.Access{Shard: "s0", Asked: "n1"}, false},
		"before the move":  {cluster.Access{Shard: "s1", Asked: "n4"}, false},
		"without a map":    {cluster.Access{Shard: "-", Asked: "n1"}, false},
	} {
		proof, err := checkRoutes(shards, []cluster.Access{{Shard: "s0", Asked: "n1"}, c.write})
		if (err == nil) != c.proved || (proof != "") != c.proved {
			t.Errorf("%s: %q, %v", name, proof, err)
		}
	}
}
