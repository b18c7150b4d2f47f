package manager

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/diagnosis"
)

// symptomLog logs the symptoms of one node or router, in the words of the status. Other findings
// are logged where they arise.
type symptomLog struct {
	symptoms func() wire.Symptoms
	log      *slog.Logger
	logged   []string // IDs of the findings of the last update
}

// update logs the symptoms that have appeared or ended since the last call.
func (l *symptomLog) update(replicas []wire.NodeStatus) {
	findings := diagnosis.OfSymptoms([]wire.Symptoms{l.symptoms()})
	for _, status := range replicas {
		findings = append(findings, diagnosis.OfLeader(status)...)
	}
	var ids []string
	for _, f := range findings {
		if ids = append(ids, f.ID); !slices.Contains(l.logged, f.ID) {
			l.log.Warn("this server has found a problem", "finding", f.ID, "problem", f.Text)
		}
	}
	for _, id := range l.logged {
		if !slices.Contains(ids, id) {
			l.log.Info("a problem has ended", "finding", id)
		}
	}
	l.logged = ids
}

// runInRouter calls update until ctx ends. In a node, Agent.findingsLoop does that.
func (l *symptomLog) runInRouter(ctx context.Context) {
	for await.Sleep(ctx, findingInterval) {
		l.update(nil)
	}
}

// backupNewsInterval is how often a server asks the nodes for their last good backup.
const backupNewsInterval = time.Minute

// learnBackups passes the times of the nodes' last good backups to note, until ctx ends. So all
// servers judge by the same backup, and a node that restarts gets the time back from the others.
func learnBackups(ctx context.Context, dir Directory, note func(time.Time)) {
	for pause := findingInterval; await.Sleep(ctx, pause); pause = backupNewsInterval {
		asking, cancel := context.WithTimeout(ctx, reportTimeout)
		asked := time.Now() // before the calls, so that passing the time on never makes it later
		_ = await.All(dir.Routing().Table.Nodes, func(_ int, n wire.Node) error {
			if report, err := reportOf(asking, dir, n); err == nil && report.Symptoms.BackupAgeSeconds != nil {
				note(asked.Add(-time.Duration(*report.Symptoms.BackupAgeSeconds * float64(time.Second))))
			}
			return nil // a node that does not answer is asked again in the next round
		})
		cancel()
	}
}
