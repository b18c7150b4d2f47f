//go:build integration

package console_test

import (
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/testkit/browsertest"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

// keepWriting sends puts to a node, and those that fail to n1, until the test ends.
func (c *cluster) keepWriting(name string, pause time.Duration) {
	kv := testcluster.Connect(c.t, client.Config{
		Endpoints: []string{"http://" + c.Node(name).APIAddress()},
		Retry:     client.RetryPolicy{MaxAttempts: 1},
	})
	var writer sync.WaitGroup
	c.t.Cleanup(writer.Wait)
	writer.Go(func() {
		for i := 0; await.Sleep(c.t.Context(), pause); i++ {
			key, value := fmt.Sprint(name, ":", i), make([]byte, 500)
			if _, err := kv.Put(c.t.Context(), key, value); err != nil {
				_, _ = c.kv.Put(c.t.Context(), key, value) // in the end n1 stops, too
			}
		}
	})
}

// waitLines waits until each graph has so many lines with so many points above zero.
func waitLines(b *browsertest.Browser, lines, points int) {
	b.Wait(fmt.Sprintf(`[...document.querySelectorAll('.graph')].filter(graph => [...graph.querySelectorAll('.line')]
		.filter(line => line.getBBox && line.getAttribute('d').match(/ \d\d?\./g)?.length >= %d).length === %d).length === 3`,
		points, lines))
}

func TestGraphsGoOnWhenANodeStops(t *testing.T) {
	t.Parallel()
	b := browsertest.Start(t)
	c := startCluster(t, node.Config{ShardCount: 3, MemoryQuota: 64 << 20})
	c.Add().Start()
	c.Add().Start()
	for i, name := range []string{"n1", "n2", "n3"} {
		c.keepWriting(name, time.Duration(i+1)*15*time.Millisecond)
	}
	c.awaitPlan(hasReplicasOn(3))
	points, seconds := 1, 0
	if os.Getenv("KVORUM_SCREENSHOTS") == "1" { // the picture needs longer lines
		points, seconds = 18, 14
	}
	b.Viewport(1280, 918)
	b.Open(c.url + "/console")
	waitLines(b, 3, points)
	b.WaitText(healthy)
	b.WaitNoText(allServed)

	c.stop("n3")
	b.WaitText("Node n3 does not answer")
	b.Wait(fmt.Sprintf(`document.body.innerText.match(/Failure for at least (\d+)/)[1] >= %d`, seconds))
	b.WaitText(allServed)
	waitLines(b, 3, points) // that of n3 stays
	b.Screenshot("console-cluster")
	b.Wait(`document.querySelector('.graph svg').dispatchEvent(new PointerEvent('pointermove', { clientX: 300 }))`)
	b.WaitTextIn("h2 .muted", "at ") // the time under the pointer
	b.Viewport(390, 844)
	b.Wait(`document.documentElement.scrollWidth <= 390`)
	c.stop("n1")
	b.WaitText("This node does not answer")
	b.WaitNoText(allServed)
}

// TestGraphsShowWhatARouterDidBeforeThePageWasOpened uses the router of `kvorum dev`.
func TestGraphsShowWhatARouterDidBeforeThePageWasOpened(t *testing.T) {
	t.Parallel()
	url := testcluster.Start(t)
	c := cluster{kv: testcluster.Connect(t, client.Config{Endpoints: []string{url}})}
	c.fill(t, "key:", 1000, 100)
	b := browsertest.Start(t)
	b.Open(url + "/console")
	b.WaitTextIn(".legend", "this router")
	waitLines(b, 1, 1)
	b.Wait(`/at most \d\d\d?$/.test(document.querySelector('.graph svg').ariaLabel)`) // 1,000 in two seconds or more
	// the console itself does not count
	b.WaitTextIn(".graph", "all nodes 0")
}
