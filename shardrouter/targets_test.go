package shardrouter

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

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

// Found by the simulator, seed 9520: each read went to a replica with a full disk, and its client
// gave up before another replica was asked.
func TestReplicaThatKeptAReadWaitingIsAskedLast(t *testing.T) {
	for name, c := range map[string]struct {
		took time.Duration
		err  error
		next string
	}{
		"it lags":                    {time.Second, wire.Errorf(wire.CodeReadTimeout, "it lags"), "second"},
		"the client gave up":         {time.Second, &transportError{sent: true, err: context.Canceled}, "second"},
		"the client gave up at once": {time.Millisecond, &transportError{sent: true, err: context.Canceled}, "first"},
		"it answered slowly":         {time.Second, nil, "first"},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := New(Config{})
			replicas := []target{{node: "first"}, {node: "second"}}
			_, _ = r.askInOrder(t.Context(), 0, replicas[:1], func(context.Context, target) error {
				time.Sleep(c.took)
				return c.err
			})
			if next := r.ordered(replicas, "", false)[0].node; next != c.next {
				t.Errorf("%s: the next read goes to %s, want %s", name, next, c.next)
			}
		})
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
