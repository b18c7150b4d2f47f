//go:build integration

package console_test

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/httpapi"
	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/internal/testkit/browsertest"
	"github.com/kvorum/kvorum/replica/rpc"
)

// outageProxy passes requests to a cluster. During an outage, a router without nodes answers.
type outageProxy struct {
	*httptest.Server
	down       atomic.Bool
	refused    chan struct{} // a watch was refused
	newWatches atomic.Int64  // without Last-Event-ID
}

func startOutageProxy(t *testing.T, c *cluster) *outageProxy {
	target, err := url.Parse(c.url)
	check(t, err)
	healthy := httputil.NewSingleHostReverseProxy(target)
	healthy.ErrorLog = log.New(io.Discard, "", 0)
	cutOff := node.NewStack(node.StackConfig{
		Peers: rpc.ClientConfig{Self: peer.Identity{Cluster: "demo"}},
		API:   httpapi.Config{AllowedHosts: c.Config.AllowedHosts},
	}).API
	p := &outageProxy{refused: make(chan struct{}, 1000)}
	p.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		isWatch := wire.IsOfEventSource(req)
		if isWatch && req.Header.Get("Last-Event-ID") == "" {
			p.newWatches.Add(1)
		}
		if !p.down.Load() {
			healthy.ServeHTTP(w, req)
			return
		}
		if cutOff.ServeHTTP(w, req); isWatch {
			p.refused <- struct{}{}
		}
	}))
	t.Cleanup(func() {
		p.Listener.Close()
		p.CloseClientConnections()
		p.Close()
	})
	return p
}

// outage calls meanwhile after a watch was refused.
func (p *outageProxy) outage(t *testing.T, meanwhile func()) {
	for len(p.refused) > 0 {
		<-p.refused
	}
	p.down.Store(true)
	defer p.down.Store(false)
	p.CloseClientConnections()
	select {
	case <-p.refused:
		meanwhile()
	case <-time.After(time.Minute):
		t.Fatal("the browser does not connect again")
	}
}

// TestWebApplicationWatchesInManyTabs runs examples/browser from another origin, with a token, in
// more tabs than a browser has connections.
func TestWebApplicationWatchesInManyTabs(t *testing.T) {
	t.Parallel()
	b := browsertest.Start(t)
	pages := httptest.NewServer(http.FileServer(http.Dir("../../examples/browser")))
	t.Cleanup(pages.Close)
	c := startCluster(t, node.Config{
		ShardCount:   1,
		AllowedHosts: []string{pages.Listener.Addr().String()},
		Security:     node.Security{Secrets: []access.Secret{access.NewSecret()}},
	})
	api := startOutageProxy(t, c)
	reader := c.token("reader", wire.Permissions{Read: []string{"user:"}})
	writer := c.token("writer", wire.Permissions{Write: []string{"user:"}})
	tabs := []*browsertest.Browser{b}
	for range 6 {
		tabs = append(tabs, b.NewTab())
	}
	allShow := func(keys string) {
		for _, tab := range tabs {
			tab.Wait(fmt.Sprintf(`document.querySelector('#keys').textContent === %q`, keys))
		}
	}
	b.Allow(api.URL)
	for _, tab := range tabs {
		tab.Open(pages.URL + "/#endpoint=" + api.URL + "&token=" + reader)
		tab.WaitText("up to date")
	}
	put := fmt.Sprintf(`fetch('%s/v1/kv/user:a', {method: 'PUT', body: 'Zoë', headers: {Authorization: 'Bearer %s', `+
		`'If-None-Match': '*'}})`, api.URL, writer)
	outcome := browsertest.Eval[string](b, put+`.then(r => r.headers.get('Kvorum-Outcome'))`)
	if outcome != string(wire.Applied) {
		t.Errorf("the page's write is %q", outcome)
	}
	allShow("user:a = Zoë")

	api.outage(t, func() { c.put(t, "user:b", "Bob") })
	allShow("user:a = Zoë\nuser:b = Bob")
	if n := api.newWatches.Load(); n != 1 {
		t.Errorf("%d watches were started, want one that is shared and resumes", n)
	}

	api.outage(t, func() { // with a real gap
		_, err := c.kv.Delete(t.Context(), "user:a")
		check(t, err)
		for range 8 {
			c.put(t, "large", strings.Repeat("x", 1_000_000))
		}
	})
	allShow("user:b = Bob")
	if n := api.newWatches.Load(); n != 2 {
		t.Errorf("%d watches were started, want a second one after the gap", n)
	}
}

func TestConsoleFollowsKeysAfterAnOutage(t *testing.T) {
	t.Parallel()
	b := browsertest.Start(t)
	c := startCluster(t, node.Config{ShardCount: 1})
	api := startOutageProxy(t, c)
	c.put(t, "user:a", "Ada")
	b.Open(api.URL + "/console#data")
	b.ClickText("List")
	b.WaitText("user:a")
	api.outage(t, func() { c.put(t, "user:b", "Bob") })
	b.WaitText("user:b")
}
