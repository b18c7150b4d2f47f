package manager

import (
	"context"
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

	symptomLog *symptomLog
	findings   diagnosis.Ages // how long each problem of this node and its replicas has existed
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
	for ; ctx.Err() == nil; await.Sleep(ctx, findingInterval) {
		replicas := a.replicas(ctx)
		a.symptomLog.update(replicas)
		a.findings.Note(a.findingIDs(replicas), time.Now())
	}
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
