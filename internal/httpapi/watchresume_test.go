package httpapi_test

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/replica/controller"
)

// clusterWithShortHistory has one shard. See fillHistory.
func clusterWithShortHistory(t *testing.T, replicas int) *cluster {
	tuning := controller.DefaultTuning()
	tuning.WatchHistoryBytes = 1 << 20
	return ownClusterOn(t, &fakeNetwork, 1, replicas, tuning)
}

// fillHistory makes the replica drop all earlier changes, in less time than between two heartbeats.
func (c *cluster) fillHistory(t *testing.T) {
	for range 30 {
		c.put(t, c.front(), "other-b", strings.Repeat("v", 50<<10))
		time.Sleep(time.Millisecond) // virtual time, in which the watches see the change
	}
}

func connectInMemory(t *testing.T, base string) *client.Client {
	kv, err := client.New(client.Config{Endpoints: []string{base}, Dial: fakeNetwork.Dial})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { kv.Close() })
	return kv
}

func TestQuietWatchSurvivesSplitOfBusyShard(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := clusterWithShortHistory(t, 1)
		atNode := watch(t, connectInMemory(t, c.base(c.leader(t, 0))), client.WatchOptions{Prefix: "watched"})
		atRouter := watch(t, connectInMemory(t, c.front()), client.WatchOptions{Prefix: "watched"})
		atNode.want("ready")
		atRouter.want("ready")
		c.fillHistory(t)
		r := c.do(t, request{method: http.MethodPost, base: c.front(), path: "/v1/cluster/shards/0/split"})
		if r.status != http.StatusOK {
			t.Fatalf("split: %d %s", r.status, r.body)
		}
		time.Sleep(10 * time.Second) // virtual time, in which the split ends
		c.put(t, c.front(), "watched-a", "v")
		atNode.want("put watched-a=v@31")
		atRouter.want("put watched-a=v@31")
	})
}

func TestQuietWatchGoesOnAfterItsNodeStops(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := clusterWithShortHistory(t, 3)
		stopping := c.follower(t, 0)
		transport, release := transportTo(fakeHost)
		defer release()
		response, err := (&http.Client{Transport: transport}).Get(c.base(stopping) + "/v1/watch?prefix=watched")
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		c.fillHistory(t)
		if err := stopping.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(response.Body)
		if err != nil {
			t.Fatal(err)
		}
		ids := strings.Split(string(text), "id: ")
		last, _, _ := strings.Cut(ids[len(ids)-1], "\n")
		watch(t, connectInMemory(t, c.front()), client.WatchOptions{Prefix: "watched", After: last}).want("ready")
	})
}

// TestWatchGoesOnAfterEachEventOfARestore: restored rows keep their old revisions,
// and the watch sees only some of them.
func TestWatchGoesOnAfterEachEventOfARestore(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := memoryCluster(t, 1, 1)
		r := c.do(t, request{
			method: http.MethodPost,
			base:   c.front(),
			path:   "/v1/restore",
			body:   []byte(`{"base_revision":100}`),
		})
		if r.status != http.StatusOK {
			t.Fatalf("%d %s", r.status, r.body)
		}
		restore := func(key string, ttl uint64) {
			c.batch(t, c.front(), []wire.BatchOperation{{
				Op:              "restore",
				Key:             []byte(key),
				Value:           []byte("x"),
				Revision:        7,
				BaseRevision:    100,
				TTLMilliseconds: ttl,
			}})
		}
		kv := connectInMemory(t, c.front())
		live := watch(t, kv, client.WatchOptions{Prefix: "w"})
		ids, events := []string{live.want("ready").ID}, []string{}
		next := func(event string) {
			t.Helper()
			ids, events = append(ids, live.want(event).ID), append(events, event)
			for i, id := range ids {
				resumed := watch(t, kv, client.WatchOptions{Prefix: "w", After: id})
				resumed.want(events[i:]...)
				resumed.want("ready")
			}
		}
		restore("other-a", 0)
		restore("w1a", 2000)
		next("put w1a=x@7")
		next("expired w1a@103")
		restore("w2a", 0)
		next("put w2a=x@7")
		c.put(t, c.front(), "other-a", "y")
		c.put(t, c.front(), "w2a", "y")
		next("put w2a=y@106")
	})
}

func TestWatchResumesWithoutHistoryIfItMissedNothing(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := clusterWithShortHistory(t, 1)
		kv := connectInMemory(t, c.front())
		c.put(t, c.front(), "quiet-b", "v")
		c.put(t, c.front(), "deleted-b", "v")
		quiet := []client.WatchOptions{{Key: "quiet-b"}, {Prefix: "quiet"}}
		changed := []client.WatchOptions{{Key: "deleted-b"}, {Prefix: "deleted"}, {Prefix: "created"}}
		for _, all := range [][]client.WatchOptions{quiet, changed} {
			for i := range all {
				all[i].FromNow = true
				all[i].After = watch(t, kv, all[i]).want("ready").ID
			}
		}
		c.batch(t, c.front(), []wire.BatchOperation{{Op: "delete", Key: []byte("deleted-b")}})
		c.put(t, c.front(), "created-b", "v")
		c.fillHistory(t)
		for _, o := range changed {
			if _, err, _ := watch(t, kv, o).next(); !errors.Is(err, client.ErrWatchGap) {
				t.Errorf("%+v: got %v", o, err)
			}
		}
		byKey, byPrefix := watch(t, kv, quiet[0]), watch(t, kv, quiet[1])
		byKey.want("ready")
		byPrefix.want("ready")
		c.put(t, c.front(), "quiet-b", "w")
		byKey.want("put quiet-b=w@35")
		byPrefix.want("put quiet-b=w@35")
	})
}
