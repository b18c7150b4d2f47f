package httpapi_test

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/httpapi"
	"github.com/kvorum/kvorum/internal/node"
)

// asked is the status and code of a request that came to address.
func asked(r http.Handler, address string, req *http.Request) (int, string) {
	local, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		panic(err)
	}
	w := httptest.NewRecorder()
	r.ServeHTTP(w, req.WithContext(context.WithValue(req.Context(), http.LocalAddrContextKey, local)))
	return w.Code, w.Header().Get("Content-Type")
}

// TestForeignHostNamesAreRefused: on loopback only names are allowed that cannot be in public DNS;
// on other addresses all are, unless the operator gives a list.
func TestForeignHostNamesAreRefused(t *testing.T) {
	open := withoutCluster(httpapi.Config{OwnHosts: []string{"box.lan.example:8080"}})
	closed := withoutCluster(httpapi.Config{AllowedHosts: []string{"kv.example"}})
	anything := withoutCluster(httpapi.Config{AllowedHosts: []string{"*"}})
	const loopback, loopback6, loopbackAsV6, elsewhere = "127.0.0.1:8080", "[::1]:8080", "[::ffff:127.0.0.1]:8080",
		"10.0.0.5:8080"
	for _, c := range []struct {
		router  http.Handler
		address string
		host    string
		ok      bool
	}{
		{open, loopback, "localhost:8080", true},
		{open, loopback, "LOCALHOST", true},
		{open, loopback, "127.0.0.1:8080", true},
		{open, loopback, "[::1]:8080", true},
		{open, loopback, "127.1", true},
		{open, loopback, "", true},
		{open, loopback, "s0n0:8080", true},
		{open, loopback, "app.localhost", true},
		{open, loopback, "localhost.", true},
		{open, loopback, "host.docker.internal:8080", true},
		{open, loopback, "Box.LAN.example", true},
		{open, loopback, "10.1.2.3", true},
		{open, loopback, "evil.example:8080", false},
		{open, loopback, "evil.example.", false},
		{open, loopback, "localhost.evil.example", false},
		{open, loopback, "127.0.0.1.evil.example", false},
		{open, loopback6, "evil.example", false},
		{open, loopbackAsV6, "evil.example", false},
		{open, elsewhere, "any.example", true},
		{closed, loopback, "kv.example", true},
		{closed, loopback, "KV.example:99", true},
		{closed, elsewhere, "kv.example", true},
		{closed, elsewhere, "10.0.0.5:8080", true},
		{closed, elsewhere, "evil.example", false},
		{closed, loopback, "www.kv.example", false},
		{anything, loopback, "evil.example", true},
		{anything, elsewhere, "evil.example", true},
	} {
		req := httptest.NewRequest("GET", "/v1/openapi.yaml", nil)
		req.Host = c.host
		if status, _ := asked(c.router, c.address, req); (status == 200) != c.ok || (status == 403) == c.ok {
			t.Errorf("%q at %s: %d, want ok %v", c.host, c.address, status, c.ok)
		}
		req = httptest.NewRequest("GET", "/v1/health/live", nil)
		req.Host = c.host
		if status, _ := asked(c.router, c.address, req); status != 200 {
			t.Errorf("a health check under %q: %d", c.host, status)
		}
	}
}

// TestPagesOfOtherOriginsAreRefused goes by the headers with which browsers describe the page that
// sends a request.
func TestPagesOfOtherOriginsAreRefused(t *testing.T) {
	r := withoutCluster(httpapi.Config{AllowedHosts: []string{"kv.example", "kv.example:8443"}})
	for _, c := range []struct {
		method  string
		headers []string // name, value, ...
		ok      bool
	}{
		{"GET", nil, true},
		// old programs and monitors; pages can't read the reply
		{"GET", []string{"Referer", "http://evil.example/"}, true},
		{"GET", []string{"Sec-Fetch-Site", "same-origin"}, true},
		{"GET", []string{"Sec-Fetch-Site", "none", "Sec-Fetch-Mode", "navigate"}, true},
		// EventSource
		{
			"GET",
			[]string{"Sec-Fetch-Site", "same-origin", "Sec-Fetch-Mode", "cors", "Accept", "text/event-stream"},
			true,
		},
		{
			"GET",
			[]string{"Sec-Fetch-Site", "cross-site", "Sec-Fetch-Mode", "navigate", "Sec-Fetch-Dest", "document"},
			true,
		},
		{
			"GET",
			[]string{"Sec-Fetch-Site", "cross-site", "Sec-Fetch-Mode", "navigate", "Sec-Fetch-Dest", "iframe"},
			false,
		},
		{
			"GET",
			[]string{"Sec-Fetch-Site", "cross-site", "Sec-Fetch-Mode", "no-cors", "Sec-Fetch-Dest", "script"},
			false,
		},
		// another port of localhost
		{"GET", []string{"Sec-Fetch-Site", "same-site", "Sec-Fetch-Mode", "cors"}, false},
		{"GET", []string{"Origin", "http://evil.example"}, false},
		{"GET", []string{"Origin", "null"}, false},
		// an old browser, or one that does not trust http
		{"GET", []string{"Origin", "http://localhost:8080"}, true},
		{"GET", []string{"Origin", "http://localhost:3000"}, false},
		{"GET", []string{"Origin", "https://kv.example", "Sec-Fetch-Site", "cross-site"}, true},
		{"GET", []string{"Origin", "http://kv.example:8443"}, true},
		{"GET", []string{"Origin", "http://kv.example:1"}, false},
		{"OPTIONS", []string{"Origin", "http://evil.example", "Access-Control-Request-Method", "PUT"}, false},
	} {
		req := httptest.NewRequest(c.method, "/v1/openapi.yaml", nil)
		req.Host = "localhost:8080"
		for i := 0; i < len(c.headers); i += 2 {
			req.Header.Set(c.headers[i], c.headers[i+1])
		}
		if status, _ := asked(r, "127.0.0.1:8080", req); (status == 200) != c.ok || (status == 403) == c.ok {
			t.Errorf("%s %q: %d, want ok %v", c.method, c.headers, status, c.ok)
		}
	}
}

// TestForeignPagesChangeNothing: no path that changes something accepts a request that any page may
// send without the browser asking the server first.
func TestForeignPagesChangeNothing(t *testing.T) {
	r := withoutCluster(httpapi.Config{})
	for _, path := range []string{
		"PUT /v1/kv/k",
		"DELETE /v1/kv/k",
		"POST /v1/batch",
		"POST /v1/cluster/shards/0/transfer-leader",
		"POST /v1/cluster/shards/0/snapshot",
		"POST /v1/anything/later",
	} {
		for name, value := range map[string]string{
			"Origin":         "null",
			"Sec-Fetch-Site": "cross-site",
			"Referer":        "https://evil.example/x",
		} {
			method, path, _ := strings.Cut(path, " ")
			req := httptest.NewRequest(method, path, nil)
			req.Host = "localhost:8080"
			req.Header.Set(name, value)
			req.Header.Set("Content-Type", "text/plain")
			req.Header.Set("Sec-Fetch-Mode", "navigate") // a form
			req.Header.Set("Sec-Fetch-Dest", "document")
			if status, kind := asked(r, "127.0.0.1:8080", req); status != 403 || kind != wire.ContentTypeProblem {
				t.Errorf("%s %s with %s: %d %s", method, path, name, status, kind)
			}
		}
	}
}

// withoutCluster is the API of a router that knows no nodes.
func withoutCluster(cfg httpapi.Config) http.Handler {
	return node.NewStack(node.StackConfig{API: cfg}).API
}
