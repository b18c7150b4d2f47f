package node

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/diagnosis"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// newClusterInMemory is for a test under memnet.Test.
func newClusterInMemory(t *testing.T, nodes int, replaceAfter time.Duration) *growingCluster {
	c := (&growingCluster{t: t, network: new(memnet.Network), replaceAfter: replaceAfter}).begin(nodes)
	c.replicasOn(fmt.Sprint("n", nodes), 2)
	return c
}

func planned(plan wire.PlacementPlan, node string) wire.PlacementNode {
	if at := slices.IndexFunc(plan.Nodes, func(n wire.PlacementNode) bool { return n.Name == node }); at >= 0 {
		return plan.Nodes[at]
	}
	return wire.PlacementNode{}
}

// finding returns the text of a finding of 'kvorum cluster status'; "" if there is none.
func (c *growingCluster) finding(id string) string {
	c.t.Helper()
	status, err := c.client.ClusterStatus(c.t.Context())
	if err != nil {
		c.t.Fatal(err)
	}
	plan, err := c.client.Plan(c.t.Context())
	if err != nil {
		c.t.Fatal(err)
	}
	for _, f := range diagnosis.Findings(status, plan) {
		if f.ID == id {
			return f.Text
		}
	}
	return ""
}

func TestSilentNodeIsReplacedAfterReplaceAfterAndNotBefore(t *testing.T) {
	memnet.Test(t, testSilentNodeIsReplacedAfterReplaceAfterAndNotBefore)
}

func testSilentNodeIsReplacedAfterReplaceAfterAndNotBefore(t *testing.T) {
	const replaceAfter = 40 * time.Second // longer than the router remembers one failed check
	c := newClusterInMemory(t, 3, replaceAfter)
	keys := []string{"a", "b"} // one in each shard
	for _, key := range keys {
		if _, err := c.client.Put(t.Context(), key, []byte("v")); err != nil {
			t.Fatal(err)
		}
	}
	c.stop("n3")
	c.start("n4")
	time.Sleep(replaceAfter - time.Second)
	if plan, err := c.client.Plan(t.Context()); err != nil || planned(plan, "n3").Replicas != 2 {
		t.Fatalf("the silent node lost a replica too early: %+v, %v", plan, err)
	}
	c.eventually("n4 to have the replicas of n3", func(plan wire.PlacementPlan) bool {
		return planned(plan, "n3").Replicas == 0 && planned(plan, "n4").Replicas == 2 && planned(plan, "n2").MayNotStop == ""
	})
	c.stop("n2") // only the new replicas keep the majority
	for _, key := range keys {
		if item, err := c.client.Get(t.Context(), key); err != nil || string(item.Value) != "v" {
			t.Errorf("%s is %q, %v", key, item.Value, err)
		}
	}
}

func TestFindingsOverHTTP(t *testing.T) { memnet.Test(t, testFindingsOverHTTP) }

func testFindingsOverHTTP(t *testing.T) {
	c := newClusterInMemory(t, 3, 0)
	findings := func() string {
		_, body := c.call(http.MethodGet, "/v1/cluster/findings", "", "")
		return strings.TrimSpace(body)
	}
	c.eventually("no findings", func(wire.PlacementPlan) bool { return findings() == `{"findings":[]}` })
	c.stop("n3")
	c.eventually("advice on the silent node", func(wire.PlacementPlan) bool {
		return strings.Contains(findings(), `"command":["cluster","remove","n3"]`)
	})
}

func TestStatusWarnsOfJoinAddressOfRemovedNode(t *testing.T) {
	memnet.Test(t, testStatusWarnsOfJoinAddressOfRemovedNode)
}

func testStatusWarnsOfJoinAddressOfRemovedNode(t *testing.T) {
	c := newClusterInMemory(t, 3, 0)
	c.stop("n3")
	c.start("n4")
	if _, err := c.client.DrainNode(t.Context(), "n3", false); err != nil {
		t.Fatal(err)
	}
	c.eventually("n3 to be empty", func(plan wire.PlacementPlan) bool { return planned(plan, "n3").Replicas == 0 })
	if text := c.finding("stale-join"); text != "" {
		t.Errorf("while n3 belongs to the cluster: %s", text)
	}
	if _, err := c.client.RemoveNode(t.Context(), "n3"); err != nil {
		t.Fatal(err)
	}
	time.Sleep(5 * time.Second) // all nodes get the new table
	if text, want := c.finding("stale-join"), "--join of n1, n2, n4 names "+c.join[2]+", where"; !strings.HasPrefix(text, want) {
		t.Errorf("the warning is %q, want %q", text, want)
	}
}

func TestStatusWarnsWhileMostKeysEndAlike(t *testing.T) {
	memnet.Test(t, testStatusWarnsWhileMostKeysEndAlike)
}

func testStatusWarnsWhileMostKeysEndAlike(t *testing.T) {
	c := newClusterInMemory(t, 1, 0)
	for _, step := range []struct {
		format string // of 600 more keys
		want   string
	}{
		{"a%d.json", ""}, // too few to say
		{"b%d.json", "shard 0 has 100 % of all keys"},
		{"c%d", "shard 0 has 83 % of all keys"},
		{"d%d", ""},
	} {
		var batch []wire.BatchOperation
		for i := range 600 {
			batch = append(batch, wire.BatchOperation{Op: "put", Key: fmt.Appendf(nil, step.format, i), Value: []byte("v")})
		}
		if _, err := c.client.Batch(t.Context(), batch); err != nil {
			t.Fatal(err)
		}
		if text, _, _ := strings.Cut(c.finding("keys-end-alike"), ","); text != step.want {
			t.Errorf("after the keys %s the warning is %q, want %q", step.format, text, step.want)
		}
	}
}

// TestNodeReturnsAfterAllItsShardsHaveMoved: no node that it knows has a replica of shard 0, and
// its own removed replica never gets a newer slot table.
func TestNodeReturnsAfterAllItsShardsHaveMoved(t *testing.T) {
	memnet.Test(t, testNodeReturnsAfterAllItsShardsHaveMoved)
}

func testNodeReturnsAfterAllItsShardsHaveMoved(t *testing.T) {
	c := newClusterInMemory(t, 3, 10*time.Second)
	time.Sleep(5 * time.Second)                      // all nodes store the table
	for _, r := range c.nodes["n3"].replicas.All() { // so that it has that table after its start
		if _, err := r.Controller().Snapshot(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	start := c.stopAndKeepPorts("n3")
	for _, name := range []string{"n4", "n5", "n6"} {
		c.start(name)
	}
	c.eventually("n3 to be replaced", func(plan wire.PlacementPlan) bool { return len(plan.Nodes) == 6 && planned(plan, "n3").Replicas == 0 })
	for _, name := range []string{"n1", "n2"} {
		if _, err := c.client.DrainNode(t.Context(), name, false); err != nil {
			t.Fatal(err)
		}
		c.eventually(name+" to be empty", func(plan wire.PlacementPlan) bool { return planned(plan, name).Replicas == 0 })
	}
	time.Sleep(5 * time.Second) // they delete their replicas
	c.join = nil
	start()
	c.eventually("n3 to delete its old replicas", func(wire.PlacementPlan) bool {
		has := c.nodes["n3"].host.has()
		return has[0] != "n3" && has[1] != "n3"
	})
}
