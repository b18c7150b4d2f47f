//go:build integration && nightly

package console_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/testkit/browsertest"
)

// TestLargeCluster has 64 shards and 10,000 keys. With -v it prints how long an update takes.
func TestLargeCluster(t *testing.T) {
	t.Parallel()
	b := browsertest.Start(t)
	c := startCluster(t, node.Config{ShardCount: 64})
	c.fill(t, "key:", 10_000, 20)
	c.put(t, "large:m", strings.Repeat("x", 10_000))
	b.Open(c.url + "/console/")
	b.WaitText("64 shards · 10,001 keys")
	t.Logf("an update of the cluster's view takes %.1f ms", updateTime(b))

	b.WaitTextIn("#slot", "Slot 109 (keys that end with m), shard 45: 386 keys")
	b.ClickText("By load")
	for tries := 0; !strings.Contains(b.Text("#slot"), "end with b"); tries++ {
		if c.expect(t, "key:00001b", strings.Repeat("x", 20)); tries > 100_000 {
			t.Fatal("the map does not show the slot that is read:", b.Text("#slot"))
		}
	}
	b.ClickText("By bytes")
	b.WaitTextIn("#slot", "Slot 109")
	b.Press(browsertest.Tab, browsertest.Tab, browsertest.Right, browsertest.Tab)
	b.WaitTextIn("#slot", "Slot 110")

	b.Click(`[aria-label="Split shard 1"]`)
	confirm(b, "New shard", "Start the split", "Shard 64 gets 2 slots")
	b.WaitText("65 shards")

	b.Viewport(390, 844)
	for _, page := range []string{"Operations", "Cluster", "Data"} {
		b.Click(fmt.Sprintf(`nav [href="#%s"]`, strings.ToLower(page)))
		b.WaitTextIn("h1", page)
		b.Wait(`document.querySelector('td') && document.documentElement.scrollWidth <= 390`)
	}
	b.ClickText("List")
	b.ClickText("Next")
	b.WaitText("key:00050y")
	b.WaitNoText("key:00049x")
	t.Logf("an update of the data's view takes %.1f ms", updateTime(b))
	b.ClickText("Previous")
	b.WaitText("key:00049x")
}

// updateTime is the mean time of a redraw with layout, in ms.
func updateTime(b *browsertest.Browser) float64 {
	return browsertest.Eval[float64](b, `import('/console/dom.js').then(dom => {
		const began = performance.now()
		for (let i = 0; i < 20; i++) { dom.redrawNow(); document.body.offsetHeight }
		return (performance.now() - began) / 20
	})`)
}
