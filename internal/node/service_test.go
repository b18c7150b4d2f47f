package node_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/auth"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
	"github.com/kvorum/kvorum/replica"
)

// TestServiceWorksWithoutHTTP is what a front end for another protocol would do. All servers for
// clients are closed, and the node leads no shard.
func TestServiceWorksWithoutHTTP(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		secret := access.NewSecret()
		c := newCluster(t, withTLS(3, withSecrets(secret)))
		for _, r := range c.Nodes[0].Replicas().All() {
			c.Nodes[0].Await("found a leader", func() bool {
				return r.Controller().Leader() != "" && r.Controller().HasCaughtUp()
			})
		}
		leads := func(r *replica.Replica) bool { return r.Controller().Leading() }
		var follower *testcluster.Node
		for _, n := range c.Nodes {
			c.must(n.APIServer().Close())
			if !slices.ContainsFunc(n.Replicas().All(), leads) {
				follower = n
			}
		}
		service := follower.Stack().Service
		put := kv.Request{Operation: kv.Put, Key: []byte("k0"), Value: []byte("put")}
		if _, err := service.Do(t.Context(), &put); err == nil || wire.AsError(err).Code != wire.CodeUnauthorized {
			t.Fatalf("a put without a caller: %v", err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		ctx, err := follower.Stack().Authenticate(ctx, auth.Credentials{Token: secret.AdminToken(), HasToken: true})
		c.must(err)
		watch, err := service.Watch(ctx, kv.WatchQuery{Prefix: []byte("k"), FromNow: true})
		c.must(err)
		defer watch.Close()

		_, err = service.Do(ctx, &put)
		c.must(err)
		var both kv.Transaction
		for _, key := range []string{"k0", "k1"} { // one in each shard
			both.Then = append(both.Then, kv.Request{Operation: kv.Put, Key: []byte(key), Value: []byte("txn")})
		}
		if reply, err := service.Transact(ctx, &both); err != nil || !reply.Succeeded {
			t.Fatalf("the transaction: %+v, %v", reply, err)
		}

		var seen []string
		for len(seen) < 3 {
			c.must(watch.Receive(func(e kv.Event) error {
				if e.Change.HasValue {
					seen = append(seen, fmt.Sprintf("%s=%s", e.Change.Key, e.Change.Value))
				}
				return nil
			}))
		}
		slices.Sort(seen) // events of different shards have no order
		if !slices.Equal(seen, []string{"k0=put", "k0=txn", "k1=txn"}) {
			t.Errorf("the watch saw %q", seen)
		}
		if slices.ContainsFunc(follower.Replicas().All(), leads) {
			t.Error("the node has become a leader, so nothing may have been forwarded")
		}
	})
}
