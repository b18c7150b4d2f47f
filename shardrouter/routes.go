package shardrouter

import (
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/gorilla/mux"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/wire"
)

const (
	pathListing    = "/v1/kv"
	pathTransact   = "/v1/txn"
	pathBatch      = "/v1/batch"
	pathOperations = "/v1/operations/"
	pathBackup     = "/v1/backup"
	pathRestore    = "/v1/restore"
	pathCluster    = "/v1/cluster"
	pathInit       = "/v1/cluster/init"
	pathFindings   = "/v1/cluster/findings"
	pathPlan       = "/v1/cluster/plan"
	pathTable      = "/v1/cluster/table"
	pathTransfer   = "/v1/cluster/shards/{shard}/transfer-leader"
	pathNode       = "/v1/cluster/nodes/{node}"
	pathDrain      = "/v1/cluster/nodes/{node}/drain"
	pathSplit      = "/v1/cluster/shards/{shard}/split"
	pathSnapshot   = "/v1/cluster/shards/{shard}/snapshot"
	pathTokens     = "/v1/tokens"
	pathToken      = "/v1/tokens/{token}"
	pathHealth     = "/v1/health/"
	pathOpenAPI    = "/v1/openapi.yaml"
	pathMetrics    = "/metrics"
)

// routes matches paths as they were sent, without cleaning or redirects: a key may be "a//b" or
// "..".
func (r *Router) routes() http.Handler {
	m := mux.NewRouter().UseEncodedPath().SkipClean(true)
	m.MatcherFunc(httpio.KeyRoute).HandlerFunc(r.serveKey)
	m.Path(pathListing).Handler(r.serveKeys())
	m.Path(wire.PathWatch).HandlerFunc(r.serveWatch)
	m.Path(pathTransact).Handler(r.serve("transaction", http.MethodPost, r.serveTransaction))
	m.Path(pathBatch).Handler(r.serve("batch", http.MethodPost, r.serveBatch))
	m.PathPrefix(pathOperations).Handler(r.serve("operation", http.MethodGet, r.serveOperation))
	m.Path(pathBackup).Handler(r.serve("backup", http.MethodGet, r.serveBackup))
	m.Path(pathRestore).Handler(r.administer("restore", http.MethodPost, r.servePrepareRestore))
	m.Path(pathCluster).Handler(r.administer("cluster", http.MethodGet, r.serveCluster))
	m.Path(pathInit).Handler(r.administer("init", http.MethodPost, r.serveInit))
	m.Path(pathPlan).Handler(r.administer("plan", http.MethodGet, r.servePlan))
	m.Path(pathFindings).Handler(r.administer("findings", http.MethodGet, r.serveFindings))
	m.Path(pathTable).Handler(r.serve("table", http.MethodGet, r.serveTable))
	m.Path(pathTransfer).Handler(r.administer("transfer", http.MethodPost, r.serveTransfer))
	m.Path(pathNode).Handler(r.administer("remove-node", http.MethodDelete, r.serveRemoveNode))
	m.Path(pathDrain).Handler(r.administer("drain", http.MethodPost, r.serveDrain))
	m.Path(pathSplit).Handler(r.administer("split", http.MethodPost, r.serveSplit))
	m.Path(pathSnapshot).Handler(r.administer("snapshot", http.MethodPost, r.serveSnapshot))
	m.Path(pathTokens).Handler(r.serveTokens())
	m.Path(pathToken).Handler(r.administer("revoke-token", http.MethodDelete, r.serveRevokeToken))
	for check, reasons := range map[string]func(*http.Request) []string{"live": r.notLive, "ready": r.readiness.reasons, "leader": r.notLeader} {
		m.Path(pathHealth + check).Handler(r.health(check, reasons))
	}
	m.Path(pathOpenAPI).Handler(r.serve("openapi", http.MethodGet, r.serveOpenAPI))
	m.Path(pathMetrics).HandlerFunc(r.serveMetrics)
	r.consoleRoutes(m)
	m.NotFoundHandler = http.HandlerFunc(r.serveNoSuchPath)
	return m
}

// serve makes a handler of one path: httpio.Serve, and it counts the request and sends its error.
// A handle that has begun its reply returns nil.
func (r *Router) serve(operation, method string, handle func(http.ResponseWriter, *http.Request) error) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		start := time.Now()
		if err := httpio.Serve(w, req, r.ids, r.limiter, method, handle); err != nil {
			r.fail(w, req, operation, err, start)
			return
		}
		r.metrics.countOther(operation, nil, start)
	})
}

// fail sends an error as its problem body, and counts and logs it.
func (r *Router) fail(w http.ResponseWriter, req *http.Request, operation string, err error, start time.Time) {
	failed := wire.AsError(err)
	if failed.Code == wire.CodeMisdirected || failed.Code == wire.CodeSlotMoved { // clients have nobody else to ask
		failed = wire.AsError(wire.Errorf(wire.CodeNoLeader, "%s: try again", failed.Detail))
	}
	if failed.Code == wire.CodeMethodNotAllowed {
		h := w.Header()
		h["Allow"] = []string{h.Get("Allow") + ", " + http.MethodOptions}
		if req.Method == http.MethodOptions { // it asks for nothing but this header
			h[wire.HeaderOutcome] = []string{string(wire.Applied)}
			r.metrics.countOther(operation, nil, start)
			w.WriteHeader(http.StatusNoContent)
			return
		}
	}
	r.metrics.countOther(operation, failed, start)
	if wire.Codes[failed.Code].Status >= http.StatusInternalServerError && failed.Code != wire.CodeNotImplemented {
		r.log.Info("request failed", "request", w.Header().Get(wire.HeaderRequestID), "method", req.Method, "operation", operation,
			"code", failed.Code, "outcome", failed.Outcome(), "detail", failed.Detail, "took", time.Since(start))
	}
	if failed.Code == wire.CodeUnauthorized && isFromScript(req) {
		// With "Basic" the browser would ask for a password, in front of the console's own form.
		w.Header()["Www-Authenticate"] = []string{wire.BearerChallenge}
	}
	if eventSourceShouldRetry(req, failed) {
		failAsEvent(w, failed)
		return
	}
	problemFor(req, failed).Write(w)
}

func (r *Router) serveNoSuchPath(w http.ResponseWriter, req *http.Request) {
	start := time.Now()
	r.ids.Name(w, req)
	if req.RequestURI == "*" { // OPTIONS *: what the server can do at all
		w.Header()["Allow"] = []string{"GET, HEAD, PUT, POST, DELETE"}
		r.fail(w, req, "none", wire.Errorf(wire.CodeMethodNotAllowed, "%s is not allowed for *", req.Method), start)
		return
	}
	hint := "the console is at " + pathConsole + ", and the API's description is at " + pathOpenAPI
	if strings.HasPrefix(req.URL.Path, httpio.KeyPath) {
		hint = "percent-encode keys only, not " + httpio.KeyPath + " in front of them"
	}
	r.fail(w, req, "none", wire.Errorf(wire.CodeNoSuchPath, "there is nothing at this path; %s", hint), start)
}

func (r *Router) serveOpenAPI(w http.ResponseWriter, _ *http.Request) error {
	w.Header()["Content-Type"] = []string{"application/yaml" + wire.CharsetUTF8}
	w.Header()[wire.HeaderOutcome] = []string{string(wire.Applied)}
	// an error means that the client has disconnected
	_ = httpio.SendBody(w, -1, func(out io.Writer) error {
		// in pieces: strings.Reader alone would copy all of it
		_, err := io.Copy(out, struct{ io.Reader }{strings.NewReader(wire.OpenAPI())})
		return err
	})
	return nil
}
