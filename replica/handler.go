package replica

import (
	"context"
	"net/http"
	"time"

	"github.com/gorilla/mux"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/wire"
)

// Paths of the API between nodes, besides KeyPath.
const (
	PathStatus    = "/v1/shard/status"
	PathTransfer  = "/v1/shard/transfer-leader"
	PathSnapshot  = "/v1/shard/snapshot"
	PathTable     = "/v1/shard/table"
	PathConfirmed = "/v1/shard/table/confirmed"
	PathRegister  = "/v1/shard/register"
	PathLeader    = "/v1/shard/leader"
)

func (r *Replica) routes() http.Handler {
	m := mux.NewRouter().UseEncodedPath().SkipClean(true)
	m.NotFoundHandler = http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		r.ids.Name(w, req)
		httpio.Fail(w, wire.Errorf(wire.CodeNoSuchPath, "nodes have no path %s", kv.Quote(req.URL.Path)))
	})
	return m
}

// serve makes a handler of one path: httpio.Serve, and it counts the request and sends its error.
// A handle that has begun its reply returns nil.
func (r *Replica) serve(operation, method string, handle func(http.ResponseWriter, *http.Request) error) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		start := time.Now()
		r.finish(w, operation, start, httpio.Serve(w, req, r.ids, r.limiter, method, handle))
	})
}

// posted makes the handler of a path to which a JSON body is sent. do returns the reply.
func posted[T any](r *Replica, operation string, do func(ctx context.Context, body T) (any, error)) http.Handler {
	return r.serve(operation, http.MethodPost, func(w http.ResponseWriter, req *http.Request) error {
		var body T
		if err := httpio.ReadJSON(w, req, r.opt.Budget, &body); err != nil {
			return err
		}
		ctx, cancel := r.bounded(req)
		defer cancel()
		reply, err := do(ctx, body)
		if err != nil {
			return err
		}
		return httpio.WriteJSON(w, reply)
	})
}

func (r *Replica) finish(w http.ResponseWriter, operation string, start time.Time, err error) {
	if err == nil {
		r.metrics.observe(operation, string(wire.Applied), "ok", start)
		return
	}
	failed := wire.AsError(err)
	r.metrics.observe(operation, string(failed.Outcome()), string(failed.Code), start)
	httpio.Fail(w, failed)
}

// bounded is the request's context with the request timeout.
func (r *Replica) bounded(req *http.Request) (context.Context, context.CancelFunc) {
	return context.WithTimeout(req.Context(), r.opt.RequestTimeout)
}
