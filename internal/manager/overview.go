package manager

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/diagnosis"
	"github.com/kvorum/kvorum/internal/kv"
)

const (
	overviewInterval = time.Second            // between two overviews while the slot table is unchanged
	overviewFresh    = 500 * time.Millisecond // how long one overview is reused for all consoles
)

// Overview is everything that the console shows about the cluster.
type Overview struct {
	Waiting  string              `json:"waiting,omitempty"` // if set, it says why all other fields are empty
	Table    wire.Table          `json:"table"`
	Nodes    []*diagnosis.Node   `json:"nodes"`
	Shards   []shardOverview     `json:"shards"`
	Slots    []slotLoad          `json:"slots,omitempty"`
	Survival string              `json:"survival"` // human-readable summary of the failures that the cluster survives
	Plan     wire.PlacementPlan  `json:"plan"`
	Findings []diagnosis.Finding `json:"findings,omitempty"`

	ServesAllKeys bool `json:"serves_all_keys"`
	// History holds the recent metric samples of each reachable node, by node name. A standalone
	// router adds its own samples under the name "".
	History map[string][]kv.Sample `json:"history,omitempty"`
}

type shardOverview struct {
	Shard  wire.Shard `json:"shard"`
	Leader string     `json:"leader"`
	// Replicas maps a node name to the state of its replica: leader, follower, read-replica,
	// not-ready or down.
	Replicas map[string]string `json:"replicas"`
}

// Overviews builds overviews on demand, and shares each of them among all open consoles and
// requests for findings. It does no work while nobody asks.
type Overviews struct {
	dir     Directory
	status  *Status
	planner *Planner

	routerHistory func() []kv.Sample // nil in a node

	latest await.Shared[*Overview]
	// These fields are used only by the request that is currently computing latest.
	loads slotLoads
	ages  diagnosis.Ages
}

// Follow calls send with an overview every second, and sooner after a change of the slot table,
// until ctx ends or send returns false. The overview is read only.
func (v *Overviews) Follow(ctx context.Context, send func(*Overview) bool) {
	for ctx.Err() == nil {
		tableChanged := v.dir.Changed()
		if now, complete := v.overview(ctx); complete && !send(now) {
			return
		}
		select {
		case <-tableChanged:
			await.Sleep(ctx, overviewFresh) // until then, the overview from before the change is reused
		case <-time.After(overviewInterval):
		case <-ctx.Done():
		}
	}
}

// Findings says what is wrong in the cluster, and what helps. It fails with CodeNotReady.
func (v *Overviews) Findings(ctx context.Context) ([]diagnosis.Finding, error) {
	now, complete := v.overview(ctx)
	switch {
	case !complete:
		return nil, wire.Errorf(wire.CodeNotReady, "the nodes were not all asked: try again")
	case now.Waiting != "":
		return nil, wire.Errorf(wire.CodeNotReady, "%s", now.Waiting)
	}
	return append([]diagnosis.Finding{}, now.Findings...), nil
}

// overview returns a recent overview. It reports false if the overview is incomplete because ctx
// ended, or because the context of the concurrent call that was building it ended.
func (v *Overviews) overview(ctx context.Context) (*Overview, bool) {
	now, abandoned := v.latest.Get(ctx, overviewFresh, func() (*Overview, bool) {
		now := v.makeOverview(ctx)
		return now, ctx.Err() == nil
	})
	return now, !abandoned && ctx.Err() == nil
}

func (v *Overviews) makeOverview(ctx context.Context) *Overview {
	var plan wire.PlacementPlan
	var details []kv.NodeDetails
	var calls sync.WaitGroup
	calls.Go(func() { plan = v.planner.Plan(ctx) })
	calls.Go(func() { details = v.detailsOfNodes(ctx) })
	status, err := v.status.Cluster(ctx)
	calls.Wait()
	if err == nil && len(status.Table.Slots) == 0 {
		err = kv.ErrNoTable
	}
	if err != nil {
		return &Overview{Waiting: wire.AsError(err).Detail}
	}
	o := &Overview{
		Table: status.Table, Nodes: diagnosis.Nodes(status), Plan: plan, Survival: diagnosis.Survival(status),
		Slots: v.loads.note(details, time.Now()), Findings: diagnosis.Findings(status, plan),
		ServesAllKeys: diagnosis.ServesAllKeys(status), History: v.history(details),
	}
	for _, shard := range status.Shards {
		o.Shards = append(o.Shards, overviewOfShard(shard))
	}
	v.setAges(o.Findings, details)
	return o
}

func (v *Overviews) history(details []kv.NodeDetails) map[string][]kv.Sample {
	all := map[string][]kv.Sample{}
	for _, node := range details {
		if len(node.History) > 0 {
			all[node.Name] = node.History
		}
	}
	if v.routerHistory != nil {
		all[""] = v.routerHistory()
	}
	return all
}

// setAges sets how long each finding has existed. Each node tracks the age of its own findings, so
// those ages also cover the time when no console was open.
func (v *Overviews) setAges(findings []diagnosis.Finding, details []kv.NodeDetails) {
	var ids []string
	for _, f := range findings {
		ids = append(ids, f.ID)
	}
	v.ages.Note(ids, time.Now())
	seen := v.ages.Seconds()
	for i := range findings {
		f := &findings[i]
		// Use the shortest age that any node reports, because a node that is cut off may have been
		// without a leader for longer than the shard really has.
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
	for i, replica := range slices.Concat(shard.Replicas, shard.ReadReplicas) {
		switch {
		case replica.Status == nil:
			o.Replicas[replica.ID] = "down"
		case !replica.Status.Ready:
			o.Replicas[replica.ID] = "not-ready"
		case i >= len(shard.Replicas):
			o.Replicas[replica.ID] = "read-replica"
		case replica.ID == shard.Leader:
			o.Replicas[replica.ID] = "leader"
		default:
			o.Replicas[replica.ID] = "follower"
		}
	}
	return o
}

// detailsOfNodes calls all nodes at once. The details of a node that does not answer are empty.
func (v *Overviews) detailsOfNodes(ctx context.Context) []kv.NodeDetails {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	nodes := v.dir.Routing().Table.Nodes
	details := make([]kv.NodeDetails, len(nodes))
	var calls sync.WaitGroup
	for i, n := range nodes {
		calls.Go(func() { details[i], _ = v.dir.Node(n).Details(ctx) })
	}
	calls.Wait()
	return details
}
