package node_test

import (
	"fmt"
	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/node"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/diagnosis"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

func planned(plan wire.PlacementPlan, node string) wire.PlacementNode {
	if at := slices.IndexFunc(plan.Nodes, func(n wire.PlacementNode) bool { return n.Name == node }); at >= 0 {
		return plan.Nodes[at]
	}
	return wire.PlacementNode{}
}

// finding returns the text of a finding of 'kvorum cluster status'; "" if there is none.
func (c *cluster) finding(id string) string {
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
	c := newCluster(t, inMemory(3, node.Config{ReplaceAfter: replaceAfter}))
	c.replicasOn("n3", 2)
	keys := []string{"a", "b"} // one in each shard
	for _, key := range keys {
		if _, err := c.client.Put(t.Context(), key, []byte("v")); err != nil {
			t.Fatal(err)
		}
	}
	c.Node("n3").Stop()
	c.Add().Start()
	time.Sleep(replaceAfter - time.Second)
	if plan, err := c.client.Plan(t.Context()); err != nil || planned(plan, "n3").Replicas != 2 {
		t.Fatalf("the silent node lost a replica too early: %+v, %v", plan, err)
	}
	c.eventually("n4 to have the replicas of n3", func(plan wire.PlacementPlan) bool {
		return planned(plan, "n3").Replicas == 0 && planned(plan, "n4").Replicas == 2 &&
			planned(plan, "n2").MayNotStop == ""
	})
	c.Node("n2").Stop() // only the new replicas keep the majority
	for _, key := range keys {
		if item, err := c.client.Get(t.Context(), key); err != nil || string(item.Value) != "v" {
			t.Errorf("%s is %q, %v", key, item.Value, err)
		}
	}
}

func TestFindingsOverHTTP(t *testing.T) { memnet.Test(t, testFindingsOverHTTP) }

func testFindingsOverHTTP(t *testing.T) {
	c := newCluster(t, inMemory(3, node.Config{}))
	c.replicasOn("n3", 2)
	findings := func() string {
		_, body := c.call(http.MethodGet, "/v1/cluster/findings", "", "")
		return strings.TrimSpace(body)
	}
	c.eventually("no findings", func(wire.PlacementPlan) bool { return findings() == `{"findings":[]}` })
	c.Node("n3").Stop()
	c.eventually("advice on the silent node", func(wire.PlacementPlan) bool {
		return strings.Contains(findings(), `"command":["cluster","remove","n3"]`)
	})
}

func TestStatusWarnsOfJoinAddressOfRemovedNode(t *testing.T) {
	memnet.Test(t, testStatusWarnsOfJoinAddressOfRemovedNode)
}

func testStatusWarnsOfJoinAddressOfRemovedNode(t *testing.T) {
	c := newCluster(t, inMemory(3, node.Config{}))
	c.replicasOn("n3", 2)
	c.Node("n3").Stop()
	c.Add().Start()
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
	text, want := c.finding("stale-join"), "--join of n1, n2, n4 names "+c.Config.Join[2]+", where"
	if !strings.HasPrefix(text, want) {
		t.Errorf("the warning is %q, want %q", text, want)
	}
}

func TestStatusWarnsWhileMostKeysEndAlike(t *testing.T) {
	memnet.Test(t, testStatusWarnsWhileMostKeysEndAlike)
}

func testStatusWarnsWhileMostKeysEndAlike(t *testing.T) {
	c := newCluster(t, inMemory(1, node.Config{}))
	c.replicasOn("n1", 2)
	for _, step := range []struct {
		format string // of 600 more keys
		want   string
	}{
		{"a%d.json", ""}, // too few to say
		{"b%d.json", "shard 0 has 100 % of all keys"},
		{"c%d", "shard 0 has 83 % of all keys"},
		{"d%d", ""},
	} {
		var batch []client.Op
		for i := range 600 {
			batch = append(batch, client.OpPut(fmt.Sprintf(step.format, i), []byte("v")))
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
	c := newCluster(t, inMemory(3, node.Config{ReplaceAfter: 10 * time.Second}))
	c.replicasOn("n3", 2)
	time.Sleep(5 * time.Second)                       // all nodes store the table
	for _, r := range c.Node("n3").Replicas().All() { // so that it has that table after its start
		if _, err := r.Controller().Snapshot(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	c.Node("n3").Stop()
	for range 3 {
		c.Add().Start()
	}
	c.eventually("n3 to be replaced", func(plan wire.PlacementPlan) bool {
		return len(plan.Nodes) == 6 && planned(plan, "n3").Replicas == 0
	})
	for _, name := range []string{"n1", "n2"} {
		if _, err := c.client.DrainNode(t.Context(), name, false); err != nil {
			t.Fatal(err)
		}
		c.eventually(name+" to be empty", func(plan wire.PlacementPlan) bool {
			return planned(plan, name).Replicas == 0
		})
	}
	time.Sleep(5 * time.Second) // they delete their replicas
	c.Node("n3").Config.Join = nil
	c.Node("n3").Start()
	c.eventually("n3 to delete its old replicas", func(wire.PlacementPlan) bool {
		has := c.Node("n3").ReplicaIDs()
		return has[0] != "n3" && has[1] != "n3"
	})
}
