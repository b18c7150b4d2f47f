package oracles

import (
	"github.com/kvorum/kvorum/internal/testkit/nodedisk"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/faults"
)

// Checker runs the oracles of one run.
type Checker struct {
	*cluster.Cluster
	nemesis   *faults.Nemesis
	Logs      *LogChecker
	liveness  *liveness
	disasters *disasters
	shortage  *shortageChecker // nil without Schedule.Shortage
	Undecided string           // why a check by the features' clients reached no verdict
}

// NewChecker attaches the oracles to the cluster of x. It must be called before the nodes start.
func NewChecker(x *faults.Nemesis) *Checker {
	c := x.Cluster
	disks := &diskChecker{
		Cluster: c,
		images:  map[cluster.Replica]*nodedisk.Image{},
		records: map[*cluster.Node]*nodedisk.Node{},
	}
	c.Supervisor.Observers = append(c.Supervisor.Observers, disks)
	actions := &administration{Cluster: c}
	c.Clients.OnAction = actions.recordAction
	ch := &Checker{Cluster: c, nemesis: x, disasters: &disasters{Cluster: c}}
	ch.Logs = &LogChecker{Cluster: c, disks: disks, disasters: ch.disasters, splits: &splitWatch{Cluster: c}}
	ch.liveness = &liveness{Cluster: c, nemesis: x, logs: ch.Logs, administration: actions}
	if c.Schedule.Shortage {
		ch.shortage = newShortageChecker(x, ch.Logs)
	}
	return ch
}

// Watch starts the oracles that look at the cluster during the faults.
func (ch *Checker) Watch() {
	ch.watchStepDown()
	ch.watchSlowLeaders()
	ch.Logs.watchDigests()
	ch.Logs.splits.watch()
	ch.disasters.planDisasters()
	if ch.shortage != nil {
		ch.shortage.start()
	}
}

// CheckAfterFaults runs the oracles that need simulated time after the last fault.
func (ch *Checker) CheckAfterFaults() {
	if ch.Journal.Stopped {
		return
	}
	if ch.shortage != nil {
		ch.shortage.finish()
	}
	ch.liveness.check()
	if len(ch.nemesis.FiredBeyondRaft()) == 0 {
		ch.disasters.recoverFromDisasters()
	}
}
