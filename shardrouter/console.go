package shardrouter

import (
	"context"
	"net/http"
	"time"

	"github.com/gorilla/mux"

	"github.com/kvorum/kvorum/internal/console"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/wire"
)

// The paths below /console/api are for the console only, and may change with each version. For all
// changes the console uses the public API.
const (
	pathConsole     = "/console"
	pathConsoleFile = "/console/{file:[a-z.]*}"
	pathSignIn      = "/console/api/sign-in"
	pathOverview    = "/console/api/overview"
	pathUsage       = "/console/api/usage"
	pathSplitPlan   = "/console/api/split-plan/{shard}"
	pathDrainPlan   = "/console/api/drain-plan/{node}"
)

func (r *Router) consoleRoutes(m *mux.Router) {
	files := r.serve("console", http.MethodGet, serveConsoleFile)
	m.Path(pathConsole).Handler(files)
	m.Path(pathConsoleFile).Handler(files)
	m.Path(pathSignIn).Handler(r.serve("sign-in", "GET, POST, DELETE", r.serveSignIn))
	m.Path(pathUsage).Handler(r.serve("usage", http.MethodGet, r.serveUsage))
	m.Path(pathOverview).Handler(r.administer("overview", http.MethodGet, r.serveOverview))
	m.Path(pathSplitPlan).Handler(r.administer("plan", http.MethodGet, r.serveSplitPlan))
	m.Path(pathDrainPlan).Handler(r.administer("plan", http.MethodGet, r.serveDrainPlan))
}

// serveConsoleFile needs no token: the files are the same for all clusters.
func serveConsoleFile(w http.ResponseWriter, req *http.Request) error {
	content, contentType, found := console.File(mux.Vars(req)["file"])
	if !found {
		return wire.Errorf(wire.CodeNoSuchPath, "the console has no such file: open %s", pathConsole)
	}
	h := w.Header()
	h.Set("Content-Type", contentType)
	h.Set("Content-Security-Policy", console.SecurityPolicy)
	h.Set(wire.HeaderOutcome, string(wire.Applied))
	_ = httpio.WriteBody(w, content) // an error means that the client has disconnected
	return nil
}

// serveOverview sends the overview of the cluster as server-sent events, until the client
// disconnects or its token ends.
func (r *Router) serveOverview(w http.ResponseWriter, req *http.Request) error {
	ctx, end := r.auth.whileValid(req.Context())
	defer end()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(r.stopping, cancel)()
	out := httpio.NewEventStream(w)
	for req.Method != http.MethodHead && ctx.Err() == nil {
		tableChanged := r.tableChanged()
		if now, complete := r.overview(ctx); complete {
			if out.Event("overview", "", now) != nil || out.Flush() != nil {
				break
			}
		}
		select {
		case <-tableChanged:
			sleep(ctx, overviewFresh) // until then, the overview from before the change is reused
		case <-time.After(overviewInterval):
		case <-ctx.Done():
		}
	}
	return nil
}

// serveSplitPlan replies with the slots that a split would hand over.
func (r *Router) serveSplitPlan(w http.ResponseWriter, req *http.Request) error {
	shard, err := r.shardOfPath(req)
	if err != nil {
		return err
	}
	leaving, err := r.planSplit(shard)
	if err != nil {
		return err
	}
	return httpio.WriteJSON(w, formatSlots(leaving))
}

// serveDrainPlan replies with the steps by which the replicas of a node would move.
func (r *Router) serveDrainPlan(w http.ResponseWriter, req *http.Request) error {
	node, err := r.nodeOfPath(req)
	if err != nil {
		return err
	}
	plan, _, err := r.planDrain(req.Context(), node.Name)
	if err != nil {
		return err
	}
	return httpio.WriteJSON(w, stepsOf(plan))
}
