package httpapi

import (
	"context"
	"net/http"
	"time"

	"github.com/kvorum/kvorum/internal/auth"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/manager"
)

// statusHandlers report the state of the cluster.
type statusHandlers struct {
	manager  *manager.Manager
	service  kv.Service
	auth     *auth.Authorizer
	timeout  time.Duration
	stopping context.Context
}

func (h statusHandlers) cluster(w http.ResponseWriter, req *http.Request) error {
	if _, err := httpio.ParseQuery(req.URL.RawQuery, "the cluster's status"); err != nil {
		return err
	}
	reply, err := h.manager.Status.Cluster(req.Context())
	return httpio.ReplyJSON(w, reply, err)
}

func (h statusHandlers) table(w http.ResponseWriter, req *http.Request) error {
	if _, err := httpio.ParseQuery(req.URL.RawQuery, "the slot table"); err != nil {
		return err
	}
	return httpio.WriteJSON(w, h.manager.Status.PublicTable())
}

func (h statusHandlers) plan(w http.ResponseWriter, req *http.Request) error {
	if _, err := httpio.ParseQuery(req.URL.RawQuery, "the plan"); err != nil {
		return err
	}
	return httpio.WriteJSON(w, h.manager.Planner.Plan(req.Context()))
}

func (h statusHandlers) findings(w http.ResponseWriter, req *http.Request) error {
	if _, err := httpio.ParseQuery(req.URL.RawQuery, "the findings"); err != nil {
		return err
	}
	findings, err := h.manager.Overviews.Findings(req.Context())
	return httpio.ReplyJSON(w, map[string]any{"findings": findings}, err)
}

func (h statusHandlers) usage(w http.ResponseWriter, req *http.Request) error {
	query, err := httpio.ParseQuery(req.URL.RawQuery, "the usage", "prefix")
	if err != nil {
		return err
	}
	reply, err := manager.CountUsage(req.Context(), h.service, []byte(query.Get("prefix")), h.timeout)
	return httpio.ReplyJSON(w, reply, err)
}

// overview streams overviews as server-sent events, until the client disconnects, its token becomes
// invalid, or the server stops.
func (h statusHandlers) overview(w http.ResponseWriter, req *http.Request) error {
	ctx, end := h.auth.WhileValid(req.Context())
	defer end()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(h.stopping, cancel)()
	out := newEventStream(w)
	if req.Method != http.MethodHead {
		h.manager.Overviews.Follow(ctx, func(now *manager.Overview) bool {
			return out.Event("overview", "", now) == nil && out.Flush() == nil
		})
	}
	return nil
}
