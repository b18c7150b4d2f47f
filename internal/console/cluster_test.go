//go:build integration

package console_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/testkit/browsertest"
)

const (
	healthy   = "The cluster is healthy"
	allServed = "All keys are still served"
)

// hasReplicasOn is true of a plan with so many nodes, in which only leaders still have to move.
func hasReplicasOn(nodes int) func(wire.PlacementPlan) bool {
	return func(plan wire.PlacementPlan) bool {
		return len(plan.Nodes) == nodes && len(plan.Blocked) == 0 &&
			!slices.ContainsFunc(plan.Nodes, func(n wire.PlacementNode) bool { return n.Replicas == 0 }) &&
			!slices.ContainsFunc(plan.Steps, func(s wire.PlacementStep) bool {
				return strings.Contains(s.Step, "replica")
			})
	}
}

// TestOperatorFindsAndMendsTroubles never loads the page again: it must follow the cluster.
func TestOperatorFindsAndMendsTroubles(t *testing.T) {
	t.Parallel()
	b := browsertest.Start(t)
	c := startCluster(t, node.Config{ShardCount: 3, MemoryQuota: 8 << 20})
	c.fill(t, "user:", 2000, 200)
	b.Open(c.url + "/console")
	b.WaitText("1 node · 3 shards · 2,000 keys")
	b.ClickText("Operations")
	showRebalance(b, "Nothing will move")
	checkCopyJobs(t, b)
	for range 3 {
		c.Add().Start()
	}
	b.WaitTextIn(".job", "Replicas and leaders move")
	showRebalance(b, "will be copied")
	c.awaitPlan(hasReplicasOn(4))

	mendDrainedNode(b, c)
	mendLostNode(b, c)
	mendFullMemory(b, c)

	b.ClickText("Operations")
	b.Click(`[aria-label="Drain node n2"]`)
	b.WaitTextIn("dialog", "there is no other node")
	b.WaitNoText("Start the drain")
	b.Press(browsertest.Escape)
	showLossOfMajority(b, c)
}

func showRebalance(b *browsertest.Browser, plan string) {
	b.ClickText("Rebalance…")
	b.WaitTextIn("dialog", plan)
	b.WaitTextIn("dialog", "kvorum cluster rebalance --endpoint")
	b.Press(browsertest.Escape)
}

func showLossOfMajority(b *browsertest.Browser, c *cluster) {
	b.Click(`nav [href="#data"]`)
	b.WaitText("Changes appear as they happen")
	c.stop("n2")
	c.stop("n3")
	b.WaitText("The keys may be out of date")
	b.ClickText("Cluster")
	b.WaitText("a majority of the replicas must be up, and those on n2, n3 are not")
	b.WaitNoText("Remove node")
	b.WaitNoText(allServed)
	b.ClickText("Operations")
	showRebalance(b, "until it has a leader")
	c.stop("n1")
	b.WaitText("This node does not answer")
}

// checkCopyJobs gives the view a plan of its own: real copies end too soon to wait for them.
func checkCopyJobs(t *testing.T, b *browsertest.Browser) {
	jobs := browsertest.Eval[string](b, `(async () => {
		const { jobsView } = await import('/console/findings.js')
		const { plan } = (await import('/console/overview.js')).overview
		plan.copies = [{ shard: 0, node: 'n8', snapshot_sent_bytes: 1024, snapshot_bytes: 4096 }, { shard: 1, node: 'n9', entries_behind: 1200 }]
		const jobs = JSON.stringify(jobsView())
		delete plan.copies
		return jobs
	})()`)
	for _, want := range []string{
		"Shard 0 is being copied to node n8",
		"1.0 KiB of 4.0 KiB of the snapshot sent",
		"1,200 log entries behind",
	} {
		if !strings.Contains(jobs, want) {
			t.Errorf("the jobs do not say %q: %s", want, jobs)
		}
	}
}

func mendDrainedNode(b *browsertest.Browser, c *cluster) {
	b.ClickText("Operations")
	b.Click(`[aria-label="Drain node n4"]`)
	b.WaitTextIn("dialog", "kvorum cluster drain n4 --endpoint "+c.url)
	confirm(b, "will be copied", "Start the drain", "are moving")
	b.ClickText("Cluster")
	b.WaitText("Node n4 is drained and has no replicas")
	b.ClickText("Use node n4 again…")
	confirm(b, "will move to node n4", "End the drain", "gets replicas again")
	c.awaitPlan(hasReplicasOn(4))
	b.WaitText(healthy)
}

func mendLostNode(b *browsertest.Browser, c *cluster) {
	c.stop("n4")
	b.WaitText("Node n4 does not answer")
	b.Wait(`/Failure for at least [1-9]/.test(document.body.innerText)`)
	b.WaitText("Remove node n4…")
	b.WaitText(allServed)
	b.Viewport(1280, 1320)
	b.ClickText("Remove node n4…")
	b.WaitTextIn("dialog", "will be copied")
	b.Viewport(1000, 560)
	b.Screenshot("console-plan")
	b.WaitTextIn("dialog", "leaves the cluster")
	failPlan := holdRequest(b, "GET /v1/cluster/plan")
	b.ClickText("Remove the node")
	failPlan() // the removal must go on
	b.WaitTextIn("dialog", "Node n4 is removed")
	b.Press(browsertest.Escape)
	c.awaitPlan(hasReplicasOn(3))
	b.WaitText(healthy)
}

func mendFullMemory(b *browsertest.Browser, c *cluster) {
	for i := range 50 {
		c.put(c.t, fmt.Sprint("cache:", i), strings.Repeat("x", 128<<10))
	}
	b.WaitText("Memory is almost full on n1")
	b.ClickText("What takes the memory…")
	b.WaitTextIn("dialog", "Found 2,050 keys")
	b.Click("dialog .key") // the largest
	b.ClickText("Delete all found…")
	confirm(b, "This deletes 50 keys with 6.3 MiB", "Delete these keys", "The keys are deleted")
	b.ClickText("Cluster")
	b.WaitText(healthy)
	b.WaitText("2,000 keys")
}
