package sim_test

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"hash/fnv"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/longtest"
	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/build"
	"github.com/kvorum/kvorum/sim/lab"
	"github.com/kvorum/kvorum/sim/schedule"
)

var (
	oneSeed   = flag.String("seed", "", "run this seed alone")
	manySeeds = flag.String("seeds", "", "range of seeds to run (default 1, and 1-3 with the long tests)")
	repeated  = flag.Int("repeated", 1, "how many seeds to run again, to compare their traces")
	orders    = flag.Int("orders", 6, "how many orders of goroutines to compare")
)

// TestMain runs only TestDrawnSchedulesAreGood if -seed or -seeds is given.
func TestMain(m *testing.M) {
	flag.Parse()
	asked := map[string]bool{}
	flag.Visit(func(f *flag.Flag) { asked[f.Name] = true })
	if (asked["seed"] || asked["seeds"]) && !asked["test.run"] {
		if err := flag.Set("test.run", "^TestDrawnSchedulesAreGood$"); err != nil {
			panic(err) // the flag exists
		}
	}
	os.Exit(m.Run())
}

// sharedLab is built once for all tests. The first build takes a minute or two.
var sharedLab = sync.OnceValues(func() (*lab.Lab, error) {
	root, err := filepath.Abs("..")
	if err != nil {
		return nil, err
	}
	say := func(format string, args ...any) { fmt.Fprintf(os.Stderr, format+"\n", args...) }
	return lab.New(context.Background(), lab.Config{Build: build.Config{Root: root, Say: say}, Engine: newEngine})
})

func openLab(t *testing.T) *lab.Lab {
	t.Helper()
	l, err := sharedLab()
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// TestDrawnSchedulesAreGood: no check fails in the runs of the first seeds, or of those given with
// -seeds.
func TestDrawnSchedulesAreGood(t *testing.T) {
	from, to := seedRange(t)
	if deadline, ok := t.Deadline(); ok && time.Until(deadline) < time.Duration(to-from+1)*slowSeed/time.Duration(runtime.GOMAXPROCS(0)) {
		t.Fatalf("%d seeds may take longer than the time that go test allows: add -timeout 0", to-from+1)
	}
	l := openLab(t)
	began := time.Now()
	results := l.Campaign(t.Context(), lab.Campaign{From: from, To: to, Workers: runtime.GOMAXPROCS(0), Done: func(_ *schedule.Schedule, r *sim.Result) bool {
		t.Logf("seed %d: %s, %v, %d writes, faults %v, %.0f virtual seconds in %.1f", r.Seed, r.Verdict, r.Outcomes, r.Writes, r.Fired, r.Virtual, r.Wall)
		return true
	}})
	for _, r := range results {
		for _, f := range r.Failures {
			t.Errorf("seed %d, %.3f s, %s: %s\nlook at it: go run ./cmd/kvsim run --seed %d", r.Seed, f.At, f.Oracle, f.Detail, r.Seed)
		}
		if r.Verdict == sim.Undecided {
			t.Errorf("seed %d is undecided", r.Seed)
		}
	}
	s := lab.Summarize(results, time.Since(began))
	t.Logf("%d seeds: %v; %.1f virtual seconds a second", s.Seeds, s.Verdicts, s.Virtual/s.Wall)
	if s.Verdict != sim.Good {
		// use the verdict of kvsim campaign, so that a vacuous run does not count as good
		t.Errorf("the verdict on all of them: %s", s.Verdict)
		for _, r := range results {
			if r.Verdict == sim.Vacuous {
				t.Errorf("seed %d is %s", r.Seed, r.Reason())
			}
		}
		if s.Judged() {
			t.Errorf("%d leader changes (median), %.0f %% with a snapshot installed, %.0f %% with a restart after a loss; in less than 1 %% of the seeds: %v", s.Leaders, 100*s.Installs, 100*s.Losses, s.Dead)
		}
	}
}

// slowSeed is the time that one seed may take on a slow processor.
const slowSeed = 25 * time.Second

func seedRange(t *testing.T) (from, to uint64) {
	t.Helper()
	which := cmp.Or(*oneSeed, *manySeeds)
	if which == "" {
		which = "1"
		if longtest.Asked() {
			which = "1-3"
		}
	}
	first, last, found := strings.Cut(which, "-")
	if !found {
		last = first
	}
	from, err1 := strconv.ParseUint(first, 10, 64)
	to, err2 := strconv.ParseUint(last, 10, 64)
	if err1 != nil || err2 != nil || from > to {
		t.Fatalf("-seed and -seeds take a number, or a range such as 1-200, not %q", which)
	}
	return from, to
}

// TestSchedulesOfFixedBugsPass runs every schedule that once found a bug. With later versions of
// kvorum, such a schedule may no longer find it, so each bug also has a unit test.
// log-store-wal.json found none: it is there because few seeds draw that store.
func TestSchedulesOfFixedBugsPass(t *testing.T) {
	longtest.Skip(t)
	names, err := filepath.Glob("testdata/regressions/*.json")
	if err != nil || len(names) == 0 {
		t.Fatalf("no regressions: %v", err)
	}
	l := openLab(t)
	for _, name := range names {
		t.Run(strings.TrimSuffix(filepath.Base(name), ".json"), func(t *testing.T) {
			t.Parallel()
			s, err := lab.ReadSchedule(name)
			if err != nil {
				t.Fatal(err)
			}
			for _, f := range l.Run(t.Context(), s, sim.Options{}).Failures {
				t.Errorf("%.3f s, %s: %s", f.At, f.Oracle, f.Detail)
			}
		})
	}
}

// TestSameSeedGivesSameTrace: a run is the same on one processor alone and together with other
// runs.
func TestSameSeedGivesSameTrace(t *testing.T) {
	longtest.Skip(t)
	l := openLab(t)
	for i := range *repeated {
		s := lab.Draw(uint64(1000+i), schedule.Defaults{Duration: 20 * time.Second})
		first := l.Run(t.Context(), s, sim.Options{})
		beside := l.Campaign(t.Context(), lab.Campaign{From: s.Seed, To: s.Seed + 1, Workers: 2, Defaults: schedule.Defaults{Duration: 20 * time.Second}})[0]
		before := runtime.GOMAXPROCS(1)
		alone := l.Run(t.Context(), s, sim.Options{})
		runtime.GOMAXPROCS(before)
		for name, again := range map[string]*sim.Result{"beside another": beside, "on one processor": alone} {
			if again.Trace != first.Trace || again.Memory != first.Memory {
				t.Errorf("seed %d %s: trace %.12s and %.12s, memory %.12s and %.12s", s.Seed, name, again.Trace, first.Trace, again.Memory, first.Memory)
			}
		}
	}
}

// TestClientsAddMissingWrites: if the faults left at least half of the writes that a run needs,
// clients add the rest after the recovery. Otherwise the run stays vacuous.
func TestClientsAddMissingWrites(t *testing.T) {
	longtest.Skip(t)
	l := openLab(t)
	for duration, want := range map[time.Duration]sim.Verdict{14 * time.Second: sim.Good, 5 * time.Second: sim.Vacuous} {
		t.Run(duration.String(), func(t *testing.T) {
			t.Parallel()
			r := l.Run(t.Context(), &schedule.Schedule{Version: schedule.Version, Seed: 1, Shards: 1, Nodes: 3, Duration: schedule.Duration(duration),
				Workload: schedule.Workload{Clients: 8, Keys: 4, Rate: 80, ValueBytes: 64}}, sim.Options{})
			if r.Verdict != want || len(r.Failures) > 0 {
				t.Errorf("%s after %d writes, %v; want %s", r.Verdict, r.Writes, r.Failures, want)
			}
		})
	}
}

// TestGoroutineOrdersDiffer: with the same schedule, each goroutine seed gives another order.
func TestGoroutineOrdersDiffer(t *testing.T) {
	longtest.Skip(t)
	l := openLab(t)
	seen := map[uint64]bool{}
	for i := range *orders {
		s := lab.Draw(7, schedule.Defaults{Duration: 5 * time.Second, All: true})
		s.Stock, s.GoroutineSeed = false, uint64(i+1)
		h := fnv.New64a()
		l.Run(t.Context(), s, sim.Options{Goroutines: h})
		seen[h.Sum64()] = true
	}
	if len(seen) != *orders {
		t.Errorf("%d orders of %d seeds", len(seen), *orders)
	}
}

// TestHeartbeatsDuringFsync: a leader whose sync takes 5 s still sends heartbeats and stays leader.
// A leader that is stopped for the same time does not.
func TestHeartbeatsDuringFsync(t *testing.T) {
	longtest.Skip(t)
	l := openLab(t)
	second := schedule.Duration(time.Second)
	for _, c := range []struct {
		fault schedule.Fault
		lost  bool
	}{
		{schedule.Fault{ID: "disk-stall", At: 4 * second, For: 5 * second, Nodes: []string{"leader:0"}, Amount: 5, Mode: "sync"}, false},
		{schedule.Fault{ID: "pause", At: 4 * second, For: 5 * second, Nodes: []string{"leader:0"}}, true},
	} {
		t.Run(c.fault.ID, func(t *testing.T) {
			t.Parallel()
			r := l.Run(t.Context(), &schedule.Schedule{Version: schedule.Version, Seed: 1, Shards: 1, Nodes: 3, Duration: 10 * second,
				Workload: schedule.Workload{Clients: 3, Keys: 4, Rate: 20, ValueBytes: 64},
				Flags:    []string{"--heartbeat-timeout=300ms", "--election-timeout=300ms", "--leader-lease-timeout=300ms", "--disk-stall-timeout=30s"}, Faults: []schedule.Fault{c.fault}}, sim.Options{})
			if r.Fired[c.fault.ID] == 0 || len(r.Failures) > 0 {
				t.Errorf("fired %v, failures %v", r.Fired, r.Failures)
			}
			if lost := r.Reached[sim.ProbeLeader] > 0; lost != c.lost {
				t.Errorf("another leader: %t, want %t", lost, c.lost)
			}
		})
	}
}

func TestCommonClassesAreTolerated(t *testing.T) {
	tolerated := sim.ClassesOf(sim.Tolerated)
	for _, id := range sim.CommonClasses() {
		if !slices.Contains(tolerated, id) {
			t.Errorf("%s is no class of the tier %s", id, sim.Tolerated)
		}
	}
}
