package diagnosis

import (
	"testing"

	"github.com/kvorum/kvorum/client/wire"
)

func TestSmallDiskIsFoundUnlessMemoryIsTheLimit(t *testing.T) {
	for _, test := range []struct {
		capacity int64
		quota    uint64
		want     int
	}{{1000, 1000, 0}, {100, 1000, 1}, {100, 100, 0}, {0, 1000, 0}} {
		plan := wire.PlacementPlan{Nodes: []wire.PlacementNode{{Name: "n1", CapacityBytes: test.capacity}}}
		if got := ofSmallDisks([]*Node{{Name: "n1", Bytes: 90, Quota: test.quota}}, plan); len(got) != test.want {
			t.Errorf("%+v: %+v", test, got)
		}
	}
}
