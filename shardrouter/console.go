package shardrouter

import (
	"context"
	"net/http"
	"time"

	"github.com/kvorum/kvorum/internal/httpio"
)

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
