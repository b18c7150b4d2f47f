package membership

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/memdir"
)

type countingNetwork struct {
	Network
	calls atomic.Int64
}

func (n *countingNetwork) Info(ctx context.Context, address string) (Info, error) {
	n.calls.Add(1)
	return n.Network.Info(ctx, address)
}

// TestWaitingCostsNoMoreWithALongJoin: 30 nodes with TLS on two cores kept each other so busy that
// their cluster could not be created.
func TestWaitingCostsNoMoreWithALongJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		callsAmong := func(nodes int) int64 {
			m := newTestNodes(t, memdir.New(t), nodes).start(0)
			network := &countingNetwork{Network: m.cfg.Network}
			m.cfg.Network = network
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			if _, err := m.Join(ctx); err == nil {
				t.Fatal("it has joined")
			}
			return network.calls.Load()
		}
		if few, many := callsAmong(3), callsAmong(30); many > 2*few {
			t.Errorf("%d calls among 3 nodes, %d among 30", few, many)
		}
	})
}
