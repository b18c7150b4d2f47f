package diagnosis

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

const (
	// reportedFailingTime is for how long requests must have failed before they are a finding. It
	// is longer than an election.
	reportedFailingTime = 5 * time.Second
	// From warningShare on, failed requests are a warning, as in the alert RequestsFail. From
	// failureShare on, they are a failure. Both are percentages.
	warningShare, failureShare = 5, 50
	// oldBackup is the age from which on the last backup is a finding, as in the alert BackupIsOld.
	oldBackup = 48 * time.Hour
)

// OfSymptoms returns the findings that follow from what some servers have observed.
func OfSymptoms(servers []wire.Symptoms) []Finding {
	return slices.Concat(ofRequests(servers), ofRelays(servers), ofBackups(servers))
}

// requestSum adds up the requests of one kind for one shard at all servers.
type requestSum struct {
	wire.RecentRequests // Code and Detail are those of the server with the most failures

	id           string
	mostFailures uint64
	failingAt    []string // names of servers
}

func (sum *requestSum) add(server string, r wire.RecentRequests) {
	sum.Requests, sum.Failed = sum.Requests+r.Requests, sum.Failed+r.Failed
	sum.FailingSeconds = max(sum.FailingSeconds, r.FailingSeconds)
	if r.Failed > 0 {
		sum.failingAt = append(sum.failingAt, server)
	}
	if r.Failed > sum.mostFailures {
		sum.mostFailures, sum.Code, sum.Detail = r.Failed, r.Code, r.Detail
	}
}

func ofRequests(servers []wire.Symptoms) (all []Finding) {
	var sums []*requestSum
	for _, server := range servers {
		for _, r := range server.Requests {
			id := "failing/" + string(r.Kind)
			if r.Shard != nil {
				id += fmt.Sprint("/", *r.Shard)
			}
			at := slices.IndexFunc(sums, func(sum *requestSum) bool { return sum.id == id })
			if at < 0 {
				at, sums = len(sums), append(sums, &requestSum{id: id})
				sums[at].Shard, sums[at].Kind = r.Shard, r.Kind
			}
			sums[at].add(server.Server, r)
		}
	}
	for _, sum := range sums {
		share := percent(sum.Failed, sum.Requests)
		if share < warningShare || sum.FailingSeconds < reportedFailingTime.Seconds() {
			continue
		}
		f, shard := Finding{ID: sum.id, Severity: Warning, Seconds: sum.FailingSeconds}, ""
		if share >= failureShare {
			f.Severity = Failure
		}
		if sum.Shard != nil {
			shard = fmt.Sprint(" for shard ", *sum.Shard)
		}
		f.Text = fmt.Sprintf("%s requests%s fail at %s (%d of the last %d), with %s: %s", sum.Kind, shard,
			strings.Join(sum.failingAt, ", "), sum.Failed, sum.Requests, sum.Code, sum.Detail)
		all = append(all, f)
	}
	return all
}

func ofRelays(servers []wire.Symptoms) (all []Finding) {
	for _, server := range servers {
		for _, node := range server.RelayedNodes {
			all = append(all, Finding{
				ID:       "link/" + server.Server + "/" + node,
				Severity: Warning,
				Text: fmt.Sprintf("%s reaches node %s only through a third node: requests work, but replication "+
					"does not take that way; repair the network between them", server.Server, node),
			})
		}
	}
	return all
}

// ofBackups reports that the last backup has failed, or is old. It says nothing about a cluster of
// which no backup is known.
func ofBackups(servers []wire.Symptoms) []Finding {
	var good, failed *float64 // ages in seconds
	var cause string
	for _, server := range servers {
		if age := server.BackupAgeSeconds; age != nil && (good == nil || *age < *good) {
			good = age
		}
		if age := server.FailedBackupAgeSeconds; age != nil && (failed == nil || *age < *failed) {
			failed, cause = age, server.BackupError
		}
	}
	lastGood := "no complete backup is known"
	if good != nil {
		age := time.Duration(*good) * time.Second
		lastGood = fmt.Sprintf("the last complete backup is %v old", age)
	}
	remedies := []Remedy{{"to take a backup", []string{"backup", "FILE"}}}
	switch {
	case failed != nil && (good == nil || *failed < *good):
		text := fmt.Sprintf("the last backup has failed (%s), and %s", cause, lastGood)
		return []Finding{{ID: "backup-failed", Severity: Warning, Text: text, Remedies: remedies, Seconds: *failed}}
	case good != nil && *good > oldBackup.Seconds():
		return []Finding{{ID: "backup-old", Severity: Warning, Text: lastGood, Remedies: remedies}}
	}
	return nil
}
