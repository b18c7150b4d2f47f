package trial

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

func TestChoiceOfAVictimWaitsForHAProxy(t *testing.T) {
	var isUp atomic.Bool
	haproxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !isUp.Swap(true) {
			<-r.Context().Done()
			return
		}
		w.Header().Set(wire.HeaderOutcome, string(wire.Applied))
		_ = json.NewEncoder(w).Encode(wire.ClusterStatus{
			Shards: []wire.ShardStatus{{Replicas: make([]wire.ReplicaStatus, 3)}},
		})
	}))
	defer haproxy.Close()
	kv, err := client.New(client.Config{Endpoints: []string{haproxy.URL}, Timeout: 200 * time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	defer kv.Close()
	if nodes, err := (&containers{kv: kv}).replicas(t.Context(), 0); len(nodes) != 3 || err != nil {
		t.Errorf("%d nodes, %v; want 3", len(nodes), err)
	}
}
