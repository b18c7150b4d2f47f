package httpapi_test

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// writers write unique keys through all nodes until stopped, and record each outcome.
type writers struct {
	c    *cluster
	stop chan struct{}
	wg   sync.WaitGroup
	mu   sync.Mutex
	by   map[wire.Outcome][]string // keys, by outcome
	bad  []string
}

func startWriters(c *cluster, bases []string) *writers {
	w := &writers{c: c, stop: make(chan struct{}), by: map[wire.Outcome][]string{}}
	for i, base := range bases {
		w.wg.Go(func() {
			for n := 0; ; n++ {
				select {
				case <-w.stop:
					return
				default:
				}
				w.write(base, fmt.Sprintf("writers/%d/%d", i, n))
			}
		})
	}
	return w
}

func (w *writers) write(base, key string) {
	r, err := w.c.try(request{
		method: "PUT",
		base:   base,
		path:   keyPath(key),
		body:   []byte(key),
		header: map[string]string{"If-None-Match": "*"},
	})
	w.mu.Lock()
	defer w.mu.Unlock()
	outcome := wire.Outcome(r.header.Get(wire.HeaderOutcome))
	if err != nil {
		w.bad = append(w.bad, err.Error())
		return
	}
	if r.status != 201 {
		w.bad = append(w.bad, fmt.Sprintf("%d %s", r.status, r.body))
	}
	w.by[outcome] = append(w.by[outcome], key)
}

func (w *writers) count() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.by[wire.Applied])
}

// check reads everything back: acknowledged means there, not-applied means not there.
func (w *writers) check(t *testing.T, base string) {
	t.Helper()
	close(w.stop)
	w.wg.Wait()
	for outcome, want := range map[wire.Outcome]int{wire.Applied: 200, wire.NotApplied: 404} {
		for _, key := range w.by[outcome] {
			if r := w.c.get(t, base, key); r.status != want {
				t.Errorf("%s was %s, but reading it gives %d", key, outcome, r.status)
			}
		}
	}
	t.Logf("applied %d, not applied %d, unknown %d",
		len(w.by[wire.Applied]), len(w.by[wire.NotApplied]), len(w.by[wire.Unknown]))
}

// TestTransferUnderLoadCausesNoErrors: clients see delays, but no errors, when the leadership is
// transferred again and again.
func TestTransferUnderLoadCausesNoErrors(t *testing.T) {
	c := ownCluster(t, 1, 3)
	w := startWriters(c, c.bases())
	for range 6 {
		before, leader := w.count(), c.leader(t, 0)
		to := c.follower(t, 0).Controller().Node()
		r := c.do(t, request{
			method: "POST",
			base:   c.front(),
			path:   "/v1/cluster/shards/0/transfer-leader",
			body:   []byte(`{"to":"` + to + `"}`),
		})
		wantStatus(t, r, 200, wire.Applied)
		var reply wire.TransferReply
		err := json.Unmarshal(r.body, &reply)
		if err != nil || reply.Leader != to || reply.From != leader.Controller().Node() {
			t.Fatalf("%s, want from %s to %s", r.body, leader.Controller().Node(), to)
		}
		eventually(t, "writes go on", func() error {
			if w.count() < before+50 {
				return fmt.Errorf("%d more", w.count()-before)
			}
			return nil
		})
	}
	w.check(t, c.front())
	if len(w.by[wire.NotApplied]) > 0 || len(w.bad) > len(w.by[wire.Unknown]) {
		t.Errorf("clients saw %d refusals, first of %d: %s", len(w.by[wire.NotApplied]), len(w.bad), w.bad[0])
	}
}

// TestStoppingLeaderCausesNoErrors: the leader is stopped gracefully under load. Requests to the
// other nodes are not refused.
func TestStoppingLeaderCausesNoErrors(t *testing.T) {
	t.Parallel()
	c := ownCluster(t, 1, 3)
	leader := c.leader(t, 0)
	var others []string
	for _, n := range c.nodes() {
		if n != leader {
			others = append(others, c.base(n))
		}
	}
	w := startWriters(c, append(others, c.front()))
	eventually(t, "writes go", func() error {
		if w.count() < 50 {
			return fmt.Errorf("%d", w.count())
		}
		return nil
	})
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if err := leader.Close(ctx); err != nil {
		t.Fatal(err)
	}
	before := w.count()
	eventually(t, "writes go on", func() error {
		if w.count() < before+100 {
			return fmt.Errorf("%d more", w.count()-before)
		}
		return nil
	})
	w.check(t, c.front())
	if len(w.by[wire.NotApplied]) > 0 || len(w.bad) > len(w.by[wire.Unknown]) {
		t.Errorf("clients saw %d refusals, first of %d: %s", len(w.by[wire.NotApplied]), len(w.bad), w.bad[0])
	}
	var survivor devNode
	for _, n := range c.nodes() {
		if n != leader {
			survivor = n
		}
	}
	eventually(t, "only the stopped node is reported as silent", func() error {
		r := c.do(t, request{method: "GET", base: c.base(survivor), path: "/v1/cluster"})
		var status wire.ClusterStatus
		if err := json.Unmarshal(r.body, &status); err != nil {
			t.Fatal(err)
		}
		for _, m := range status.Shards[0].Replicas {
			if (m.ID == leader.Controller().Node()) != (m.Status == nil && m.Error != "") {
				return fmt.Errorf("replica %+v", m)
			}
		}
		return nil
	})
}

// TestClusterIsFoundAfterRestartOnOtherPorts: all addresses are new after the restart, but the slot
// table has the old ones until the shards register again.
func TestClusterIsFoundAfterRestartOnOtherPorts(t *testing.T) {
	memnet.Test(t, testClusterIsFoundAfterRestartOnOtherPorts)
}

func testClusterIsFoundAfterRestartOnOtherPorts(t *testing.T) {
	c := ownClusterOn(t, &fakeNetwork, 2, 3, longTimeouts())
	for _, key := range []string{"ports/a", "ports/b"} {
		c.put(t, c.front(), key, "v")
	}
	c.servers.Config.Join = nil
	for _, n := range c.servers.Nodes {
		n.Stop()
		n.NewPorts()
		c.servers.Config.Join = append(c.servers.Config.Join, n.Config.PeerListen)
	}
	for _, n := range c.servers.Nodes {
		n.Config.Join = c.servers.Config.Join
		n.Start()
	}
	c.address = c.servers.AddReadyRouter().APIAddress()
	for _, base := range c.bases() {
		for _, key := range []string{"ports/a", "ports/b"} {
			if r := c.get(t, base, key); r.status != 200 {
				t.Fatalf("%s through %s: %d %s", key, base, r.status, r.body)
			}
			c.put(t, base, key, "again")
		}
	}
	eventually(t, "the table has the new addresses", func() error {
		r := c.do(t, request{method: "GET", base: c.front(), path: "/v1/cluster/table"})
		var table wire.Table
		if err := json.Unmarshal(r.body, &table); err != nil {
			return err
		}
		for shard, members := range table.Shards {
			for i, m := range members {
				if n := c.shard(shard)[i]; m.PeerAddress != n.PeerAddress() || m.ID != n.Controller().Node() {
					return fmt.Errorf("shard %d has %+v", shard, m)
				}
			}
		}
		return nil
	})
}
