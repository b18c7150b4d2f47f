package httpapi

import (
	"context"
	"net/http"
	"strings"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/httpio"
)

// Health answers the health checks. Each method returns why its check fails; nil if it passes.
type Health interface {
	NotReady(context.Context) []string
	NotReplicated() []string
	// NotLeader takes the number of a shard, or "" for any shard.
	NotLeader(shard string) []string
}

// healthHandlers answer /v1/health/.
type healthHandlers struct {
	health Health
	node   string
}

// live always passes: a process that answers is alive.
func (h healthHandlers) live(w http.ResponseWriter, _ *http.Request) error {
	return h.reply(w, "live", nil)
}

func (h healthHandlers) ready(w http.ResponseWriter, req *http.Request) error {
	return h.reply(w, "ready", h.health.NotReady(req.Context()))
}

func (h healthHandlers) replicated(w http.ResponseWriter, _ *http.Request) error {
	return h.reply(w, "replicated", h.health.NotReplicated())
}

func (h healthHandlers) leader(w http.ResponseWriter, req *http.Request) error {
	return h.reply(w, "leader", h.health.NotLeader(req.URL.Query().Get("shard")))
}

func (h healthHandlers) reply(w http.ResponseWriter, check string, reasons []string) error {
	if len(reasons) > 0 {
		// Not counted as a failed operation, and not logged: load balancers ask every second.
		httpio.Fail(w, wire.Errorf(wire.CodeNotReady, "not %s: %s", check, strings.Join(reasons, "; ")))
		return nil
	}
	return httpio.WriteJSON(w, wire.Health{Status: check, Node: h.node})
}
