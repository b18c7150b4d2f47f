//go:build integration

package console_test

import (
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/testkit/browsertest"
	"github.com/kvorum/kvorum/internal/testkit/testcert"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

// TestManyWatchesDoNotBlockTheBrowser opens more watches than a browser has connections in
// HTTP/1.1. A write must still get through, and a node that stops must end each watch with an
// event.
func TestManyWatchesDoNotBlockTheBrowser(t *testing.T) {
	t.Parallel()
	certificate := testcert.New(t, nil, time.Hour, "127.0.0.1")
	c := testcluster.New(t, testcluster.Options{Nodes: 1, Config: node.Config{
		ShardCount: 1,
		DrainTime:  1,
		Security:   node.Security{Certificate: certificate.File, Key: certificate.KeyFile},
	}})
	url := "https://" + c.Nodes[0].APIAddress()
	b := browsertest.Start(t)
	b.Allow(url)
	b.Open(url + "/v1/health/live")
	browsertest.Eval[bool](b, `
		window.seen = { ready: 0, put: 0, end: 0 }
		for (let i = 0; i < 20; i++) {
			const source = new EventSource('/v1/watch?key=k')
			for (const kind in seen) source.addEventListener(kind, () => seen[kind]++)
		}
		true`)
	b.Wait("seen.ready === 20")
	outcome := browsertest.Eval[string](b,
		`fetch('/v1/kv/k', { method: 'PUT', body: 'v' }).then(reply => reply.headers.get('Kvorum-Outcome'))`)
	if outcome != "applied" {
		t.Errorf("the write is %q", outcome)
	}
	b.Wait("seen.put === 20")
	check(t, c.Nodes[0].Close(t.Context()))
	b.Wait("seen.end === 20")
}
