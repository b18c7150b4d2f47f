//go:build nightly

package sim_test

import (
	"hash/fnv"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/faults"
	"github.com/kvorum/kvorum/sim/internal/lab"
	"github.com/kvorum/kvorum/sim/schedule"
)

// TestClientsAddMissingWrites: both runs have fewer than oracles.MinWrites writes when the faults
// end. Clients add the rest after the recovery, but a run that had almost none stays vacuous.
func TestClientsAddMissingWrites(t *testing.T) {
	l := openLab(t)
	for duration, want := range map[time.Duration]sim.Verdict{
		45 * time.Second: sim.Good,
		3 * time.Second:  sim.Vacuous,
	} {
		t.Run(duration.String(), func(t *testing.T) {
			t.Parallel()
			r := l.Run(t.Context(), &schedule.Schedule{
				Version:  schedule.Version,
				Seed:     1,
				Shards:   1,
				Nodes:    3,
				Duration: schedule.Duration(duration),
				Workload: schedule.Workload{Clients: 1, Keys: 4, Pause: schedule.Duration(time.Second), ValueBytes: 64},
			}, cluster.Options{})
			if r.Verdict != want || len(r.Failures) > 0 {
				t.Errorf("%s after %d writes, %v; want %s", r.Verdict, r.Writes, r.Failures, want)
			}
		})
	}
}

// TestRareFaultsAreHandled gives each class that a node must detect a schedule of its own, because
// a campaign can lack such a class by chance. The probe shows that the node has noticed the damage.
func TestRareFaultsAreHandled(t *testing.T) {
	cases := map[string]struct{ fields, probe string }{
		"bit-flip":         {`"for":"1s","nodes":["n2"],"mode":"identity.json"`, "damage refused"},
		"read-flip":        {`"for":"250ms","nodes":["n2"],"mode":"identity.json","amount":0.5`, "damage refused"},
		"record-flip":      {`"for":"1s","nodes":["n2"],"amount":0.5`, "damage refused"},
		"swapped-disks":    {`"for":"3s","nodes":["n2","n3"]`, "foreign disk refused"},
		"truncation":       {`"for":"1s","nodes":["n2"],"mode":"raft.db","amount":0.1`, "damage refused"},
		"vanished-file":    {`"for":"1s","nodes":["n2"],"mode":"journal"`, "journal damaged"},
		"wiped-disk":       {`"for":"1s","nodes":["n2"]`, "splits and moves have ended"},
		"wiped-first-node": {`"for":"6s","nodes":["n1"]`, "splits and moves have ended"},
	}
	l := openLab(t)
	for _, id := range faults.ClassesOf(faults.Detectable) {
		t.Run(id, func(t *testing.T) {
			t.Parallel()
			c, found := cases[id]
			if !found {
				t.Fatal("this class has no schedule")
			}
			s, err := schedule.Read(strings.NewReader(`{"version":3,"seed":1,"nodes":3,"shards":1,"duration":"11s",
			"workload":{"clients":3,"keys":3,"rate":20},"faults":[{"id":"` + id + `","at":"4s",` + c.fields + `}]}`))
			if err != nil {
				t.Fatal(err)
			}
			r := l.Run(t.Context(), s, cluster.Options{})
			if r.Fired[id] == 0 || r.Reached[c.probe] == 0 || r.Verdict != sim.Good {
				t.Errorf("fired %v, reached %q %d times, %s: %v",
					r.Fired, c.probe, r.Reached[c.probe], r.Verdict, r.Failures)
			}
		})
	}
}

// TestRareLimitsAreReached has a schedule for each limit that only a few seeds reach.
func TestRareLimitsAreReached(t *testing.T) {
	l := openLab(t)
	for probe, fields := range map[string]string{
		"stop cut short": `"flags":["--shutdown-grace=5ms"],
			"faults":[{"id":"stop","at":"4s","for":"1s","nodes":["n2"]}]`,
		"automatic split": `"flags":["--split-load=5","--split-after=1s"]`,
	} {
		t.Run(probe, func(t *testing.T) {
			t.Parallel()
			s, err := schedule.Read(strings.NewReader(`{"version":3,"seed":1,"nodes":3,"shards":1,"duration":"25s",
			"workload":{"clients":3,"keys":24,"rate":20},` + fields + `}`))
			if err != nil {
				t.Fatal(err)
			}
			if r := l.Run(t.Context(), s, cluster.Options{}); r.Reached[probe] == 0 || r.Verdict != sim.Good {
				t.Errorf("reached %d times, %s: %v", r.Reached[probe], r.Verdict, r.Failures)
			}
		})
	}
}

// TestGoroutineOrdersDiffer: with the same schedule, each goroutine seed gives another order.
func TestGoroutineOrdersDiffer(t *testing.T) {
	l := openLab(t)
	const orders = 6
	seen := map[uint64]bool{}
	for i := range orders {
		s := lab.Draw(7, schedule.Defaults{Duration: 5 * time.Second, All: true})
		s.Stock, s.GoroutineSeed = false, uint64(i+1)
		h := fnv.New64a()
		l.Run(t.Context(), s, cluster.Options{Goroutines: h})
		seen[h.Sum64()] = true
	}
	if len(seen) != orders {
		t.Errorf("%d orders of %d seeds", len(seen), orders)
	}
}

// TestHeartbeatsDuringFsync: a leader whose sync takes 5 s still sends heartbeats and stays leader.
// A leader that is stopped for the same time does not.
func TestHeartbeatsDuringFsync(t *testing.T) {
	l := openLab(t)
	second := schedule.Duration(time.Second)
	for _, c := range []struct {
		fault schedule.Fault
		lost  bool
	}{
		{
			schedule.Fault{
				ID:     "disk-stall",
				At:     4 * second,
				For:    5 * second,
				Nodes:  []string{"leader:0"},
				Amount: 5,
				Mode:   "sync",
			},
			false,
		},
		{schedule.Fault{ID: "pause", At: 4 * second, For: 5 * second, Nodes: []string{"leader:0"}}, true},
	} {
		t.Run(c.fault.ID, func(t *testing.T) {
			t.Parallel()
			r := l.Run(t.Context(), &schedule.Schedule{
				Version:  schedule.Version,
				Seed:     1,
				Shards:   1,
				Nodes:    3,
				Duration: 10 * second,
				Workload: schedule.Workload{Clients: 3, Keys: 4, Rate: 20, ValueBytes: 64},
				Flags: []string{
					"--heartbeat-timeout=300ms", "--election-timeout=300ms", "--leader-lease-timeout=300ms",
					"--disk-stall-timeout=30s",
				},
				Faults: []schedule.Fault{c.fault},
			}, cluster.Options{})
			if r.Fired[c.fault.ID] == 0 || len(r.Failures) > 0 {
				t.Errorf("fired %v, failures %v", r.Fired, r.Failures)
			}
			if lost := r.Reached[cluster.ProbeLeader] > 0; lost != c.lost {
				t.Errorf("another leader: %t, want %t", lost, c.lost)
			}
		})
	}
}
