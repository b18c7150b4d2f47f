package shardrouter

import (
	"context"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/wire"
)

// A watch or a backup reads many shards. It must not wait for a lagging local replica in each.
func TestLocalReplicaThatLagsIsAskedLast(t *testing.T) {
	var r Router
	r.unresponsive.init()
	replicas := []target{{node: "other"}, {node: "self", local: new(replica.Replica)}}
	var asked []string
	for range 2 {
		_, err := r.askInOrder(t.Context(), 0, r.ordered(replicas, "", false), func(_ context.Context, to target) error {
			if asked = append(asked, to.node); to.local != nil {
				return wire.Errorf(wire.CodeReadTimeout, "it lags")
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if want := []string{"self", "other", "other"}; !slices.Equal(asked, want) {
		t.Errorf("asked %v, want %v", asked, want)
	}
}

func TestLocalReplicaThatStartsIsAskedLast(t *testing.T) {
	var r Router
	r.unresponsive.init()
	replicas := []target{{node: "self", local: new(replica.Replica), isStarting: true}, {node: "follower"}, {node: "leader"}}
	var order []string
	for _, to := range r.ordered(replicas, "leader", false) {
		order = append(order, to.node)
	}
	if want := []string{"leader", "follower", "self"}; !slices.Equal(order, want) {
		t.Errorf("order %v, want %v", order, want)
	}
}
