//go:build integration

package command

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
	lin "github.com/kvorum/kvorum/linearizability"
)

// outage has the lengths of the outages that one nemesis caused, for each way to the cluster.
type outage struct {
	Nemesis, Role string
	Faults        int
	Ways          map[string]struct{ Median, Worst float64 }
}

// Limits that every host reaches, unless the run measured nothing.
const (
	// acknowledged writes per second of the probes, in each shard and on each way; they try 20
	leastBeats = 1.0
	// seconds without a leader; followers wait longer than that before they start an election
	leastOutage = 0.2
	calmAtFirst = 2.0 // seconds before the first fault
)

// ways returns the ways on which a run measures, with the first letter of the keys of their probes.
func (l *line) ways() map[string]byte {
	ways := map[string]byte{"nodes": 'n'}
	if l.Through == "haproxy" {
		ways["haproxy"] = 'h'
	}
	return ways
}

// wantCounts counts the operations in the history again. The numbers of the last line must match,
// and the probes must have written to each shard on each way.
func wantCounts(t *testing.T, l line, out string) {
	t.Helper()
	f, err := os.Open(filepath.Join(out, "history.jsonl"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	operations, err := lin.Read(f)
	if err != nil {
		t.Fatal(err)
	}
	type series struct {
		letter byte
		shard  wire.Shard
	}
	outcomes, beats, reads, writes := map[string]int{}, map[series]int{}, 0, 0
	for i := range operations {
		o := &operations[i]
		outcomes[string(o.Outcome)]++
		switch {
		case o.Outcome != lin.Applied:
		case o.Kind == lin.Get || o.Kind == lin.List:
			reads++
		case o.Key[0] == 'n' || o.Key[0] == 'h':
			beats[series{o.Key[0], wire.Shard(o.Receipt.Shard)}]++
		default:
			writes++
		}
	}
	for _, outcome := range []lin.Outcome{lin.Applied, lin.NotApplied, lin.Unknown} {
		if said, is := l.Operations[string(outcome)], outcomes[string(outcome)]; said != is {
			t.Errorf("%d operations %s, the history has %d", said, outcome, is)
		}
	}
	if writes != l.Writes || reads == 0 {
		t.Errorf("%d writes acknowledged, the history has %d that are no probes, and %d reads", l.Writes, writes, reads)
	}
	for way, letter := range l.ways() {
		for shard := range wire.Shard(shards) {
			if n := beats[series{letter, shard}]; float64(n) < leastBeats*l.Seconds {
				t.Errorf("%d probes of shard %d were acknowledged through %s in %.1f s", n, shard, way, l.Seconds)
			}
		}
	}
}

// wantOutages checks that faults at a leader caused an outage of its shard on every way, and that
// the outage ended while clients were still running.
func wantOutages(t *testing.T, l line) {
	t.Helper()
	leaders := 0
	for _, o := range l.Outages {
		if o.Role != "leader" {
			continue
		}
		leaders += o.Faults
		for way := range l.ways() {
			s, measured := o.Ways[way]
			if !measured || s.Median < leastOutage || s.Median > s.Worst || s.Worst >= l.Seconds-calmAtFirst-1 {
				t.Errorf("%s at a leader, through %s: %+v of %.1f s", o.Nemesis, way, s, l.Seconds)
			}
		}
	}
	// On a slow host an outage lasts until the next fault. Then it is counted for neither.
	if leaders == 0 && len(l.Nemeses) == 1 {
		t.Errorf("no fault at a leader was measured: %+v", l.Outages)
	}
}
