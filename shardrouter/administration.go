package shardrouter

import (
	"cmp"
	"context"
	"net/http"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/wire"
)

// administer makes the handler of a path for administrators. The log says who changed what.
func (r *Router) administer(operation, method string, handle func(http.ResponseWriter, *http.Request) error) http.Handler {
	return r.serve(operation, method, func(w http.ResponseWriter, req *http.Request) error {
		who, what := callerOf(req.Context()), ""
		err := who.mayAdminister()
		if err == nil {
			err = handle(w, req.WithContext(context.WithValue(req.Context(), whatKey{}, &what)))
		}
		if req.Method != http.MethodGet && req.Method != http.MethodHead {
			r.logAdministration(who, operation, what, req, w.Header().Get(wire.HeaderRequestID), err)
		}
		return err
	})
}

// readJSON reads the body of a request for administration. Its sender may have kept it back until
// the token was revoked.
func (r *Router) readJSON(w http.ResponseWriter, req *http.Request, into any) error {
	if err := httpio.ReadJSON(w, req, r.cfg.Budget, into); err != nil {
		return err
	}
	return r.isRevoked(req.Context())
}

type whatKey struct{}

// noteChange adds to the audit log what the path of a request does not say.
func noteChange(req *http.Request, what string) {
	if note, ok := req.Context().Value(whatKey{}).(*string); ok {
		*note = what
	}
}

// logAdministration writes the audit log. It has no secrets, keys or values. The log of a node sums
// up lines that repeat, but not those with admin=true.
func (r *Router) logAdministration(who *caller, operation, what string, req *http.Request, request string, err error) {
	outcome, by := string(wire.Applied), "everybody"
	if err != nil {
		failed := wire.AsError(err)
		outcome = string(failed.Outcome()) + ", " + string(failed.Code)
	}
	if who != nil {
		by = who.name
		if by == "" && err != nil { // anybody can send such requests, as many as they like
			return
		}
		by = cmp.Or(by, "everybody")
	}
	r.log.Info("administration", "operation", operation, "path", req.URL.EscapedPath(), "what", what, "by", by, "from", req.RemoteAddr, "request", request, "outcome", outcome,
		"admin", who == nil || who.rights.Admin)
}
