package manager

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/diagnosis"
	"github.com/kvorum/kvorum/internal/kv"
)

// Agent implements kv.NodeManager: it answers the managers of other nodes.
type Agent struct {
	dir      Directory
	host     Host
	planner  *Planner
	node     string
	started  time.Time
	notReady func() []string
	history  func() []kv.Sample
	symptoms func() wire.Symptoms
	log      *slog.Logger
	findings diagnosis.Ages // how long each problem of this node and its replicas has existed
}

// Report describes this node and its replicas.
func (a *Agent) Report(ctx context.Context) (wire.NodeReport, error) {
	report := a.host.Describe(a.dir.Routing().Table, a.dir.Self())
	report.Started, report.NotReady, report.Replicas = a.started, a.notReady(), a.replicas(ctx)
	report.Symptoms = a.symptoms()
	return report, nil
}

func (a *Agent) replicas(ctx context.Context) (all []wire.NodeStatus) {
	for _, local := range a.dir.Locals() {
		status, _ := local.Admin.Status(ctx) // Status never fails for a local replica
		all = append(all, status)
	}
	return all
}

// Details returns what the console needs besides the report.
func (a *Agent) Details(context.Context) (kv.NodeDetails, error) {
	return kv.NodeDetails{
		Name:           a.node,
		Slots:          a.host.SlotUsage(),
		FindingSeconds: a.findings.Seconds(),
		History:        a.history(),
	}, nil
}

// Plan returns what this node would do as the leader of shard 0.
func (a *Agent) Plan(ctx context.Context) (wire.PlacementPlan, error) {
	return a.planner.localPlan(ctx), nil
}

// AddReplica creates a replica on this node and returns its Raft id. All failures are reported as
// CodeConflict.
func (a *Agent) AddReplica(_ context.Context, wanted wire.NewReplica) (string, error) {
	id, err := a.host.AddReplica(wanted)
	if err != nil {
		return "", wire.Errorf(wire.CodeConflict, "%v", err)
	}
	return id, nil
}

// findingInterval is the time between two checks of a node's own state.
const findingInterval = 5 * time.Second

// findingsLoop periodically checks this node for problems and records when each problem began. It
// runs until ctx ends.
func (a *Agent) findingsLoop(ctx context.Context) {
	var logged []string // IDs of findings
	for ; ctx.Err() == nil; await.Sleep(ctx, findingInterval) {
		replicas := a.replicas(ctx)
		logged = a.logFindings(replicas, logged)
		a.findings.Note(a.findingIDs(replicas), time.Now())
	}
}

// logFindings logs the symptoms that have appeared or ended since the last call, in the words of
// the status. logged is the result of the last call. Other findings are logged where they arise.
func (a *Agent) logFindings(replicas []wire.NodeStatus, logged []string) (ids []string) {
	findings := diagnosis.OfSymptoms([]wire.Symptoms{a.symptoms()})
	for _, status := range replicas {
		findings = append(findings, diagnosis.OfLeader(status)...)
	}
	for _, f := range findings {
		if ids = append(ids, f.ID); !slices.Contains(logged, f.ID) {
			a.log.Warn("this node has found a problem", "finding", f.ID, "problem", f.Text)
		}
	}
	for _, id := range logged {
		if !slices.Contains(ids, id) {
			a.log.Info("a problem has ended", "finding", id)
		}
	}
	return ids
}

func (a *Agent) findingIDs(replicas []wire.NodeStatus) (ids []string) {
	var data, quota uint64
	for _, status := range replicas {
		data, quota = data+status.Bytes, status.Quota
		if !status.Ready {
			ids = append(ids, diagnosis.IDNotReady(a.node))
		}
		if status.Leader == "" {
			ids = append(ids, diagnosis.IDNoLeader(status.Shard))
		}
	}
	if diagnosis.IsAlmostFull(data, quota) {
		ids = append(ids, diagnosis.IDMemory(a.node))
	}
	if n, _ := a.dir.Routing().Node(a.node); n.Draining {
		ids = append(ids, diagnosis.IDDrained(a.node))
	}
	return ids
}
