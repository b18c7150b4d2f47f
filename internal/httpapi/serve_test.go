package httpapi

import (
	"cmp"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/auth"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/symptoms"
)

type noCluster struct{}

func (noCluster) ClusterID() string    { return "" }
func (noCluster) Routing() *kv.Routing { return new(kv.Routing) }

// The budget is too small for any body: a handler that takes memory first would answer 429.
func TestCallerIsRefusedBeforeItsBodyIsRead(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	secured := auth.New(auth.Config{AdminTokens: []string{"admin"}}, nil, log)
	s := New(Config{
		Observe: func(time.Duration) {}, Symptoms: symptoms.New(),
		Auth: secured, Service: secured.Wrap(nil), Cluster: noCluster{},
		MaxRequests: 1, Budget: budget.New(1), Registerer: prometheus.NewRegistry(), Logger: log,
	})
	for _, r := range s.routes() {
		if r.permission == auth.Public {
			continue
		}
		path := r.path + "?prefix=a"
		if r.path == wire.PathKey {
			path = r.path + "a"
		}
		w, body := httptest.NewRecorder(), strings.NewReader("{}")
		s.ServeHTTP(w, httptest.NewRequest(cmp.Or(r.methods, http.MethodPut), path, body))
		if w.Code != http.StatusUnauthorized || body.Len() == 0 {
			t.Errorf("%s: %d %s, %d bytes unread", r.path, w.Code, w.Body, body.Len())
		}
	}
	w := httptest.NewRecorder()
	if s.serve(&route{}, w, httptest.NewRequest(http.MethodGet, "/", nil)); w.Code != http.StatusForbidden {
		t.Errorf("a route without a permission answers %d", w.Code)
	}
}
