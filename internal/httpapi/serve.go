package httpapi

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/gorilla/mux"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/auth"
)

// newMux matches paths as they were sent, without cleaning or redirects: a key may be "a//b" or
// "..".
func (s *Server) newMux(routes []route) http.Handler {
	m := mux.NewRouter().UseEncodedPath().SkipClean(true)
	m.NotFoundHandler = http.HandlerFunc(s.serveNoSuchPath)
	for i, r := range routes {
		match := m.NewRoute()
		if strings.HasSuffix(r.path, "/") { // faster than PathPrefix, which uses a regular expression
			match.MatcherFunc(func(req *http.Request, _ *mux.RouteMatch) bool {
				return strings.HasPrefix(req.URL.EscapedPath(), r.path)
			})
		} else {
			match.Path(r.path)
		}
		for j, other := range routes {
			switch {
			case other.path == r.path && j < i:
				r.methods += ", " + other.methods // for the header Allow
			case other.path == r.path && j > i:
				match.Methods(strings.Split(r.methods, ", ")...)
			}
		}
		match.HandlerFunc(func(w http.ResponseWriter, req *http.Request) { s.serve(&r, w, req) })
	}
	return m
}

// serve answers a request and counts it.
func (s *Server) serve(r *route, w http.ResponseWriter, req *http.Request) {
	start := time.Now()
	rest, err := s.admit(r, w, req)
	if err != nil {
		s.fail(w, req, r.operation, err, start)
		return
	}
	if !r.uncounted {
		s.metrics.countOther(r.operation, nil, start)
		s.record.noteRoute(r.operation, req, start, nil)
	}
	if rest != nil {
		rest()
	}
}

// admit checks the request limit and the method, and calls the route. Requests that change the
// cluster go to the audit log, also if they are refused.
func (s *Server) admit(r *route, w http.ResponseWriter, req *http.Request) (rest func(), err error) {
	if !r.unlimited {
		if err := s.limiter.Enter(); err != nil {
			return nil, err
		}
		defer s.limiter.Leave()
	}
	if r.methods != "" {
		if err := checkMethod(w, req, r.methods); err != nil {
			return nil, err
		}
	}
	if r.permission != auth.Admin || reads(req) {
		return s.call(r, w, req)
	}
	var note string
	rest, err = s.call(r, w, req.WithContext(context.WithValue(req.Context(), noteKey{}, &note)))
	s.audit.record(w, req, r.operation, note, err)
	return rest, err
}

// call runs the handler if the caller has the route's permission.
func (s *Server) call(r *route, w http.ResponseWriter, req *http.Request) (rest func(), err error) {
	err = s.cfg.Auth.Check(req.Context(), r.permission)
	if err == nil && tokenOfURL(req) != "" {
		err = s.cfg.Auth.CheckTokenInURL(req.Context(), tokenParameter)
	}
	switch {
	case err != nil:
		return nil, err
	case r.stream != nil:
		return r.stream(w, req)
	}
	return nil, r.handle(w, req)
}

// afterReplyBegan marks an error that must be counted, but can no longer be sent.
type afterReplyBegan struct{ error }

func (e afterReplyBegan) Unwrap() error { return e.error }

// fail sends an error as its problem body, and counts and logs it.
func (s *Server) fail(w http.ResponseWriter, req *http.Request, operation string, err error, start time.Time) {
	failed := wire.AsError(err)
	// internal routing errors: a client can only retry
	if failed.Code == wire.CodeMisdirected || failed.Code == wire.CodeSlotMoved {
		failed = wire.AsError(wire.Errorf(wire.CodeNoLeader, "%s: try again", failed.Detail))
	}
	if failed.Code == wire.CodeMethodNotAllowed {
		h := w.Header()
		h["Allow"] = []string{h.Get("Allow") + ", " + http.MethodOptions}
		if req.Method == http.MethodOptions { // OPTIONS asks only for the Allow header, so it has succeeded
			h[wire.HeaderOutcome] = []string{string(wire.Applied)}
			s.metrics.countOther(operation, nil, start)
			w.WriteHeader(http.StatusNoContent)
			return
		}
	}
	s.metrics.countOther(operation, failed, start)
	s.record.noteRoute(operation, req, start, failed)
	if _, hasBegun := errors.AsType[afterReplyBegan](err); hasBegun {
		return
	}
	if wire.Codes[failed.Code].Status >= http.StatusInternalServerError && failed.Code != wire.CodeNotImplemented {
		s.cfg.Logger.Info("request failed",
			"request", w.Header().Get(wire.HeaderRequestID), "method", req.Method, "operation", operation,
			"code", failed.Code, "outcome", failed.Outcome(), "detail", failed.Detail, "took", time.Since(start))
	}
	if failed.Code == wire.CodeUnauthorized && isFromScript(req) {
		// Offer only Bearer. A Basic challenge would make the browser show a password dialog on top
		// of the console's own sign-in form.
		w.Header()["Www-Authenticate"] = []string{wire.BearerChallenge}
	}
	if eventSourceShouldRetry(req, failed) {
		failAsEvent(w, failed)
		return
	}
	problemFor(req, failed).Write(w)
}

func (s *Server) serveNoSuchPath(w http.ResponseWriter, req *http.Request) {
	start := time.Now()
	if req.RequestURI == "*" { // "OPTIONS *" asks which methods the server supports in general
		w.Header()["Allow"] = []string{"GET, HEAD, PUT, POST, DELETE"}
		s.fail(w, req, "none", wire.Errorf(wire.CodeMethodNotAllowed, "%s is not allowed for *", req.Method), start)
		return
	}
	hint := "the console is at " + pathConsole + ", and the API's description is at " + pathOpenAPI
	if strings.HasPrefix(req.URL.Path, wire.PathKey) {
		hint = "percent-encode keys only, not " + wire.PathKey + " in front of them"
	}
	s.fail(w, req, "none", wire.Errorf(wire.CodeNoSuchPath, "there is nothing at this path; %s", hint), start)
}

// problemFor returns the body of the reply to a failed request. For a write with a write id or
// an idempotency key, a temporary error gets the outcome "unknown", because the outcome covers all
// attempts of that write, and an earlier attempt may have been applied.
func problemFor(req *http.Request, failed *wire.Error) *wire.Problem {
	problem := failed.Problem()
	if !reads(req) && hasRetryHeader(req.Header) && problem.Code.IsTemporary() {
		problem.Outcome = wire.Unknown
	}
	return problem
}

// checkMethod returns an error and sets the header Allow unless the request has one of these
// methods, separated by commas. GET allows HEAD, too: net/http leaves out the body.
func checkMethod(w http.ResponseWriter, r *http.Request, methods string) error {
	allowed := strings.Replace(methods, http.MethodGet, "GET, HEAD", 1)
	if slices.Contains(strings.Split(allowed, ", "), r.Method) {
		return nil
	}
	w.Header()["Allow"] = []string{allowed}
	return methodNotAllowed(r.Method, allowed)
}

// methodNotAllowed returns the error for a request whose method is not among the allowed ones.
func methodNotAllowed(method, allowed string) error {
	return wire.Errorf(wire.CodeMethodNotAllowed, "%s is not allowed here: use %s", method, allowed)
}
