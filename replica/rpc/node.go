package rpc

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"

	"github.com/gorilla/mux"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/wire"
)

const (
	pathAddresses = "/v1/node/addresses"
	pathReport    = "/v1/node/report"
)

// nodeRoutes answers the calls of kv.Node. No limit of requests or memory applies to them: a node
// under load must not look unreachable.
func nodeRoutes(cfg ServerConfig) http.Handler {
	m := newMux()
	if cfg.Old != nil {
		m.NotFoundHandler = cfg.Old
	}
	handleNodeGet(m, pathTable, cfg.Routing.Table)
	handleNodeGet(m, pathReport, cfg.Manager.Report)
	handleNode(m, http.MethodPost, pathAddresses, func(req *http.Request) (caller kv.Contact, err error) {
		if json.NewDecoder(io.LimitReader(req.Body, maxReplyBytes)).Decode(&caller) != nil {
			return caller, wire.Invalid("the body is not the contact of a node")
		}
		caller.SourceHost, _, _ = net.SplitHostPort(req.RemoteAddr) // "" if it has none
		return cfg.Routing.Contact(req.Context(), caller)
	})
	return m
}

func handleNode[Out any](m *mux.Router, method, path string, do func(*http.Request) (Out, error)) {
	m.Path(path).Methods(method).HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		out, err := do(req)
		if err := replyJSON(w, out, err); err != nil {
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
