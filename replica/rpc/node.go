package rpc

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"

	"github.com/gorilla/mux"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
)

const (
	pathAddresses = "/v1/node/addresses"
	pathReport    = "/v1/node/report"
	pathDetails   = "/v1/node/details"
	pathPlan      = "/v1/node/plan"

	maxNewReplicaBytes = 1 << 20
)

// nodeRoutes returns the handler for the calls of kv.Node. These calls are exempt from the limits
// on requests and memory, because an overloaded node must not appear to be unreachable.
func nodeRoutes(cfg ServerConfig) http.Handler {
	m := newMux()
	handleNodeGet(m, pathTable, cfg.Routing.Table)
	handleNodeGet(m, pathReport, cfg.Manager.Report)
	handleNodeGet(m, pathDetails, cfg.Manager.Details)
	handleNodeGet(m, pathPlan, cfg.Manager.Plan)
	handleNode(m, http.MethodPost, wire.PathNewReplica, func(req *http.Request) (wanted wire.NewReplica, err error) {
		if json.NewDecoder(io.LimitReader(req.Body, maxNewReplicaBytes)).Decode(&wanted) != nil {
			return wanted, wire.Invalid("the body does not describe a replica")
		}
		wanted.ID, err = cfg.Manager.AddReplica(req.Context(), wanted)
		return wanted, err
	})
	handleNode(m, http.MethodPost, pathAddresses, func(req *http.Request) (caller kv.Contact, err error) {
		if json.NewDecoder(io.LimitReader(req.Body, maxReplyBytes)).Decode(&caller) != nil {
			return caller, wire.Invalid("the body is not the contact of a node")
		}
		caller.SourceHost, _, _ = net.SplitHostPort(req.RemoteAddr) // stays "" if the address has no host
		return cfg.Routing.Contact(req.Context(), caller)
	})
	return m
}

func handleNode[Out any](m *mux.Router, method, path string, do func(*http.Request) (Out, error)) {
	m.Path(path).Methods(method).HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		out, err := do(req)
		if err := httpio.ReplyJSON(w, out, err); err != nil {
			httpio.Fail(w, err)
		}
	})
}

func handleNodeGet[Out any](m *mux.Router, path string, do func(context.Context) (Out, error)) {
	handleNode(m, http.MethodGet, path, func(req *http.Request) (Out, error) { return do(req.Context()) })
}

func (c nodeClient) Table(ctx context.Context) (wire.Table, error) {
	return callJSON[wire.Table](ctx, c.endpoint, http.MethodGet, pathTable, nil)
}

func (c nodeClient) Contact(ctx context.Context, caller kv.Contact) (kv.Contact, error) {
	return callJSON[kv.Contact](ctx, c.endpoint, http.MethodPost, pathAddresses, caller)
}

func (c nodeClient) Report(ctx context.Context) (wire.NodeReport, error) {
	return callJSON[wire.NodeReport](ctx, c.endpoint, http.MethodGet, pathReport, nil)
}

func (c nodeClient) Details(ctx context.Context) (kv.NodeDetails, error) {
	return callJSON[kv.NodeDetails](ctx, c.endpoint, http.MethodGet, pathDetails, nil)
}

func (c nodeClient) Plan(ctx context.Context) (wire.PlacementPlan, error) {
	return callJSON[wire.PlacementPlan](ctx, c.endpoint, http.MethodGet, pathPlan, nil)
}

func (c nodeClient) AddReplica(ctx context.Context, wanted wire.NewReplica) (string, error) {
	made, err := callJSON[wire.NewReplica](ctx, c.endpoint, http.MethodPost, wire.PathNewReplica, wanted)
	return made.ID, err
}
