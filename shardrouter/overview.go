package shardrouter

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/diagnosis"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

const (
	overviewInterval = time.Second            // between two overviews while the slot table stays
	overviewFresh    = 500 * time.Millisecond // for so long, all consoles get the same overview
)

// overview is all that the console shows of the cluster.
type overview struct {
	Waiting  string                    `json:"waiting,omitempty"` // why nothing else is known
	Table    wire.Table                `json:"table"`
	Nodes    []*diagnosis.Node         `json:"nodes"`
	Shards   []shardOverview           `json:"shards"`
	Slots    [store.SlotCount]slotLoad `json:"slots"`
	Plan     wire.PlacementPlan        `json:"plan"`
	Findings []diagnosis.Finding       `json:"findings,omitempty"`
}

type shardOverview struct {
	Shard  uint32 `json:"shard"`
	Leader string `json:"leader"`
	// Replicas are leader, follower, not-ready or down, by the name of the node.
	Replicas map[string]string `json:"replicas"`
}

// overviews is the state that all open consoles and requests for findings share. Without them, no
// overview is made.
type overviews struct {
	latest sharedAnswer[*overview]
	// Only the request that asks for latest uses these.
	loads slotLoads
	ages  diagnosis.Ages
}

// serveFindings replies with what is wrong in the cluster, and what helps.
func (r *Router) serveFindings(w http.ResponseWriter, req *http.Request) error {
	if _, err := httpio.ParseQuery(req.URL.RawQuery, "the findings"); err != nil {
		return err
	}
	now, complete := r.overview(req.Context())
	switch {
	case !complete:
		return wire.Errorf(wire.CodeNotReady, "the nodes were not all asked: try again")
	case now.Waiting != "":
		return wire.Errorf(wire.CodeNotReady, "%s", now.Waiting)
	}
	return httpio.WriteJSON(w, map[string][]diagnosis.Finding{"findings": append([]diagnosis.Finding{}, now.Findings...)})
}

// overview reports false if ctx, or that of a concurrent call, has ended first.
func (r *Router) overview(ctx context.Context) (*overview, bool) {
	now, abandoned := r.overviews.latest.get(ctx, overviewFresh, func() (*overview, bool) {
		now := r.makeOverview(ctx)
		return now, ctx.Err() == nil
	})
	return now, !abandoned && ctx.Err() == nil
}

func (r *Router) makeOverview(ctx context.Context) *overview {
	var plan wire.PlacementPlan
	var details []nodeDetails
	var asking sync.WaitGroup
	asking.Go(func() { plan = r.planOfCluster(ctx) })
	asking.Go(func() { details = r.detailsOfNodes(ctx) })
	status, err := r.clusterStatus(ctx)
	asking.Wait()
	if err == nil && len(status.Table.Slots) == 0 {
		err = errNoTable
	}
	if err != nil {
		return &overview{Waiting: wire.AsError(err).Detail}
	}
	o := &overview{
		Table: status.Table, Nodes: diagnosis.Nodes(status), Plan: plan,
		Slots: r.overviews.loads.note(details, time.Now()), Findings: diagnosis.Findings(status, plan),
	}
	for _, shard := range status.Shards {
		o.Shards = append(o.Shards, overviewOfShard(shard))
	}
	r.overviews.setAges(o.Findings, details)
	return o
}

// setAges says for how long each finding has been true. Nodes know that of their own findings,
// also for the time in which no console was open.
func (o *overviews) setAges(findings []diagnosis.Finding, details []nodeDetails) {
	var ids []string
	for _, f := range findings {
		ids = append(ids, f.ID)
	}
	o.ages.Note(ids, time.Now())
	seen := o.ages.Seconds()
	for i := range findings {
		f := &findings[i]
		// The shortest time counts: a node that is cut off has missed a leader for longer.
		var reported []float64
		for _, node := range details {
			if seconds, known := node.FindingSeconds[f.ID]; known {
				reported = append(reported, seconds)
			}
		}
		f.Seconds = max(f.Seconds, seen[f.ID])
		if len(reported) > 0 {
			f.Seconds = max(f.Seconds, slices.Min(reported))
		}
	}
}

func overviewOfShard(shard wire.ShardStatus) shardOverview {
	o := shardOverview{Shard: shard.Shard, Leader: shard.Leader, Replicas: map[string]string{}}
	for _, replica := range shard.Replicas {
		switch {
		case replica.Status == nil:
			o.Replicas[replica.ID] = "down"
		case !replica.Status.Ready:
			o.Replicas[replica.ID] = "not-ready"
		case replica.ID == shard.Leader:
			o.Replicas[replica.ID] = "leader"
		default:
			o.Replicas[replica.ID] = "follower"
		}
	}
	return o
}
