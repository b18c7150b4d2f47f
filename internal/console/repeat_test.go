//go:build integration

package console_test

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/testkit/browsertest"
)

// TestRepeatedRequestsAreNotReportedWrongly: browsers send a request again if its connection
// breaks, and the page sees only the second reply. A proxy does the same here.
func TestRepeatedRequestsAreNotReportedWrongly(t *testing.T) {
	t.Parallel()
	c := startCluster(t, node.Config{ShardCount: 1})
	target, err := url.Parse(c.url)
	check(t, err)
	forward := httputil.NewSingleHostReverseProxy(target)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		switch {
		case strings.HasSuffix(req.URL.Path, "/split"):
			forward.ServeHTTP(httptest.NewRecorder(), req)
			for req.Context().Err() == nil && !c.hasFinishedSplit() {
			}
		case req.URL.Path == "/v1/batch":
			forward.ServeHTTP(httptest.NewRecorder(), req)
			wire.Errorf(wire.CodeNoLeader, "no leader").Problem().Write(w)
			return
		}
		forward.ServeHTTP(w, req)
	}))
	t.Cleanup(proxy.Close)
	b := browsertest.Start(t)
	b.Open(proxy.URL + "/console")
	b.Click(`[aria-label="Split shard 0"]`)
	confirm(b, "New shard", "Start the split", "split meanwhile. It is not known whether")
	b.WaitText("2 shards")

	b.Click(`nav [href="#data"]`)
	b.ClickText("New key")
	b.Type("[name=name]", "color")
	b.Type("textarea", "blue")
	b.ClickText("Save")
	b.WaitTextIn(".editor", "It is not known whether the change was made")
	c.expect(t, "color", "blue")
}

func (c *cluster) hasFinishedSplit() bool {
	table, err := c.kv.Table(c.t.Context())
	return err == nil && table.Epoch > 1 && len(table.Splits) == 0
}
