//go:build integration

package jepsenlite

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

// With the slot function hash all slots are divided, so HAProxy must find the bucket of each key.
func TestHAProxyRoutesKeysOfDividedSlots(t *testing.T) {
	t.Parallel()
	ctx := within(t, 2*time.Minute)
	p := startHAProxyCluster(ctx, t, append(slowElections(), "--slot-function=hash")...)
	client, err := dialRaw(p.h.Front.API)
	check(t, err)
	lists, shards := routingLists(), map[string]string{} // by request id
	targets := map[string]string{}
	for i, k := range slices.Concat(lists[:]...) {
		if k.method != "HEAD" && (k.method != "POST" || i%5 > 0) {
			continue
		}
		id := fmt.Sprint("divided-", i)
		reply, err := client.do(k.method, k.target, id, "")
		check(t, err)
		shards[id], targets[id] = "s"+reply.Header.Get(wire.HeaderShard), k.target
	}
	var log map[string][]cluster.Access
	check(t, cluster.WaitFor(ctx, "HAProxy's log", func(context.Context) (err error) {
		log, err = p.h.Log()
		for id := range shards {
			if len(log[id]) == 0 {
				return errors.Join(err, fmt.Errorf("no line of request %s", id))
			}
		}
		return err
	}))
	for id, shard := range shards {
		if chosen := log[id][0].Shard; chosen != shard {
			t.Fatalf("%.100s is in shard %s, and HAProxy chose %s", targets[id], shard, chosen)
		}
	}
}
