package httpapi

import (
	"cmp"
	"log/slog"
	"net/http"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/auth"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/httpio"
)

// jsonBodies reads the bodies of requests for administration.
type jsonBodies struct {
	auth   *auth.Authorizer
	budget *budget.Budget
}

// read decodes the body and then checks the admin permission again, because the sender may have
// delayed the body until after its token was revoked.
func (b jsonBodies) read(w http.ResponseWriter, req *http.Request, into any) error {
	if err := httpio.ReadJSON(w, req, b.budget, into); err != nil {
		return err
	}
	return b.auth.Check(req.Context(), auth.Admin)
}

type noteKey struct{}

// noteChange adds a detail to the request's audit log entry, for information that is not in the
// path.
func noteChange(req *http.Request, what string) {
	if note, ok := req.Context().Value(noteKey{}).(*string); ok {
		*note = what
	}
}

// auditLog records who changed what. Its entries contain no secrets, keys or values.
type auditLog struct {
	auth *auth.Authorizer
	log  *slog.Logger
}

// record logs a request and its outcome; err is nil for a success. A node's log suppresses repeated
// lines, but never those with admin=true.
func (a auditLog) record(w http.ResponseWriter, req *http.Request, operation, what string, err error) {
	who, outcome := a.auth.Caller(req.Context()), string(wire.Applied)
	if err != nil {
		// skip failed anonymous requests, because anybody could flood the log with them
		if who.Name == "" && a.auth.Enabled() {
			return
		}
		failed := wire.AsError(err)
		outcome = string(failed.Outcome()) + ", " + string(failed.Code)
	}
	a.log.Info("administration",
		"operation", operation, "path", req.URL.EscapedPath(), "what", what, "by", cmp.Or(who.Name, "everybody"),
		"from", req.RemoteAddr, "request", w.Header().Get(wire.HeaderRequestID), "outcome", outcome,
		"admin", who.Permissions.Admin)
}
