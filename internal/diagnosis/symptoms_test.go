package diagnosis

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
)

// summary returns the severity and the ID of each finding.
func summary(findings []Finding) string {
	var parts []string
	for _, f := range findings {
		parts = append(parts, fmt.Sprint(f.Severity, " ", f.ID))
	}
	return strings.Join(parts, ", ")
}

func TestFindingsOfSymptoms(t *testing.T) {
	writes := func(requests, failed uint64, seconds float64) wire.Symptoms {
		return wire.Symptoms{Requests: []wire.RecentRequests{{
			Shard: new(wire.Shard(2)), Kind: wire.RequestsWrite, Requests: requests, Failed: failed,
			FailingSeconds: seconds,
		}}}
	}
	good := func(age float64) wire.Symptoms { return wire.Symptoms{BackupAgeSeconds: &age} }
	failed := func(age float64) wire.Symptoms { return wire.Symptoms{FailedBackupAgeSeconds: &age} }
	type servers = []wire.Symptoms
	for name, test := range map[string]struct {
		servers servers
		want    string
	}{
		"nothing has happened":    {servers{{}}, ""},
		"an election":             {servers{writes(100, 100, 2)}, ""},
		"few failures":            {servers{writes(100, 4, 60)}, ""},
		"all writes fail":         {servers{writes(3, 3, 6), {}}, "failure failing/write/2"},
		"one of two servers":      {servers{writes(10, 10, 6), writes(90, 0, 0)}, "warning failing/write/2"},
		"recent backup":           {servers{good(1e6), good(3600)}, ""},
		"old backup":              {servers{good(1e6), {}}, "warning backup-old"},
		"failure after a backup":  {servers{good(3600), failed(60)}, "warning backup-failed"},
		"backup after a failure":  {servers{good(60), failed(3600)}, ""},
		"only a failure is known": {servers{failed(60)}, "warning backup-failed"},
	} {
		if got := summary(OfSymptoms(test.servers)); got != test.want {
			t.Errorf("%s: %q, want %q", name, got, test.want)
		}
	}
}

func TestFindingsOfALeader(t *testing.T) {
	for name, test := range map[string]struct {
		commitWait float64
		follower   wire.Follower
		want, text string
	}{
		"all is well":        {1, wire.Follower{ID: "voter", LagSeconds: 3}, "", ""},
		"nothing commits":    {6, wire.Follower{ID: "voter"}, "failure commit-wait/0", "wait for a majority"},
		"voter lags":         {0, wire.Follower{ID: "voter", LagSeconds: 30}, "warning lag/0/voter", "about 30 s"},
		"learner catches up": {0, wire.Follower{ID: "new", LagSeconds: 30, ReceiveRate: 2, WriteRate: 1}, "", ""},
		"link is too slow": {
			0, wire.Follower{ID: "new", LagSeconds: 30, ReceiveRate: 1, WriteRate: 2}, "warning lag/0/new", "cannot",
		},
		"copy starts again": {0, wire.Follower{ID: "new~1", Copies: 3}, "warning lag/0/new", "3 snapshots"},
	} {
		findings := OfLeader(wire.NodeStatus{
			CommitWaitSeconds: test.commitWait,
			Followers:         []wire.Follower{test.follower},
			Configuration:     wire.ShardMembers{Voters: []string{"voter"}},
		})
		if got := summary(findings); got != test.want || (got != "" && !strings.Contains(findings[0].Text, test.text)) {
			t.Errorf("%s: %+v, want %q with %q", name, findings, test.want, test.text)
		}
	}
}
