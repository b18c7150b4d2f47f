package httpapi_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/httpapi"
)

func TestEventSourceGetsTemporaryErrorsAsEvents(t *testing.T) {
	withoutNodes := withoutCluster(httpapi.Config{})
	for _, c := range []struct {
		path, accept string
		status       int
		kind, body   string
	}{
		{"/v1/watch?key=a", wire.MediaTypeEvents, 200, wire.MediaTypeEvents, "event: end\ndata: {"},
		{"/v1/watch?key=a", "*/*", 503, wire.MediaTypeProblem, "{"},
		{"/v1/watch", wire.MediaTypeEvents, 400, wire.MediaTypeProblem, "{"},
		{"/v1/kv/a", wire.MediaTypeEvents, 503, wire.MediaTypeProblem, "{"},
	} {
		w, req := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, c.path, nil)
		req.Header.Set("Accept", c.accept)
		withoutNodes.ServeHTTP(w, req)
		h := w.Header()
		if w.Code != c.status || h.Get("Content-Type") != c.kind+"; charset=utf-8" ||
			h.Get(wire.HeaderOutcome) != string(wire.NotApplied) || !strings.HasPrefix(w.Body.String(), c.body) {
			t.Errorf("%+v: %d %v %s", c, w.Code, h, w.Body)
		}
	}
}

func TestOnlyNamedOriginsReadReplies(t *testing.T) {
	r := withoutCluster(httpapi.Config{AllowedHosts: []string{"app.example", "localhost", "*"}})
	for origin, want := range map[string]bool{
		"https://app.example":   true,
		"https://app.example:1": false,
		"https://evil.example":  false,
		"http://localhost":      false,
		"null":                  false,
	} {
		for _, method := range []string{http.MethodGet, http.MethodOptions} {
			w, req := httptest.NewRecorder(), httptest.NewRequest(method, "/v1/openapi.yaml", nil)
			req.Header.Set("Origin", origin)
			r.ServeHTTP(w, req)
			h := w.Header()
			if (h.Get("Access-Control-Allow-Origin") != "") != want || (w.Code < 300) != want {
				t.Errorf("%s from %s: %d %v", method, origin, w.Code, h)
			}
			if want && method == http.MethodOptions &&
				!strings.Contains(h.Get("Access-Control-Allow-Headers"), wire.HeaderCluster) {
				t.Errorf("%s cannot name its cluster: %v", origin, h)
			}
			if h.Get("Access-Control-Allow-Credentials") != "" ||
				strings.Contains(h.Get("Access-Control-Allow-Headers"), "Console") {
				t.Errorf("%s may use the cookie of the console: %v", origin, h)
			}
		}
	}
}
