package node_test

import (
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// Any replica answers an auto-batch of gets, but only with a majority.
func TestAutoBatchAtACutOffReplicaIsRefused(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newCluster(t, withTLS(3, withSecrets(access.NewSecret())))
		gets := []*kv.Request{{Operation: kv.Get, Key: []byte("b"), Consistency: wire.Linearizable}}
		isAnswered := func() bool {
			results, err := c.Nodes[0].Replicas().Get(0).ExecuteBatch(t.Context(), gets, kv.BatchOptions{
				Auto:           true,
				AttemptTimeout: time.Second,
			})
			if err == nil {
				results.Close()
			}
			return err == nil
		}
		c.Nodes[0].Await("answered an auto-batch", isAnswered)
		if c.Links.CutOff(c.Nodes[0].Host); isAnswered() {
			t.Error("a replica that reaches no other one has answered")
		}
	})
}
