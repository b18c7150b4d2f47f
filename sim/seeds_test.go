package sim_test

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/internal/build"
	"github.com/kvorum/kvorum/sim/internal/faults"
	"github.com/kvorum/kvorum/sim/internal/lab"
	"github.com/kvorum/kvorum/sim/schedule"
)

var (
	oneSeed   = flag.String("seed", "", "run this seed alone")
	manySeeds = flag.String("seeds", "", "range of seeds to run, such as 1-20")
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

// TestDrawnSchedulesAreGood: no check fails in the run of seed 1, or in those of -seed or -seeds.
// They are the same runs as those of kvsim.
func TestDrawnSchedulesAreGood(t *testing.T) {
	from, to := seedRange(t)
	runSeeds(t, from, to)
}

func runSeeds(t *testing.T, from, to uint64) {
	deadline, ok := t.Deadline()
	if ok && time.Until(deadline) < time.Duration(to-from+1)*slowSeed/time.Duration(runtime.GOMAXPROCS(0)) {
		t.Fatalf("%d seeds may take longer than the time that go test allows: add -timeout 0", to-from+1)
	}
	l := openLab(t)
	began := time.Now()
	results := l.Campaign(t.Context(), lab.Campaign{
		From:    from,
		To:      to,
		Workers: runtime.GOMAXPROCS(0),
		Done: func(_ *schedule.Schedule, r *sim.Result) bool {
			t.Logf("seed %d: %s, %v, %d writes, faults %v, %.0f virtual seconds in %.1f",
				r.Seed, r.Verdict, r.Outcomes, r.Writes, r.Fired, r.Virtual, r.Wall)
			return true
		},
	})
	for _, r := range results {
		for _, f := range r.Failures {
			t.Errorf("seed %d, %.3f s, %s: %s\nlook at it: go run ./cmd/kvsim run --seed %d",
				r.Seed, f.At, f.Oracle, f.Detail, r.Seed)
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
			t.Errorf("%d leader changes (median), %.0f %% with a snapshot installed, %.0f %% with a restart after a "+
				"loss", s.Leaders, 100*s.Installs, 100*s.Losses)
		}
	}
}

// slowSeed is the time that one seed may take on a slow CPU.
const slowSeed = 25 * time.Second

func seedRange(t *testing.T) (from, to uint64) {
	t.Helper()
	which := cmp.Or(*oneSeed, *manySeeds, "1")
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

func TestCommonClassesAreTolerated(t *testing.T) {
	tolerated := faults.ClassesOf(faults.Tolerated)
	for _, id := range faults.CommonClasses() {
		if !slices.Contains(tolerated, id) {
			t.Errorf("%s is no class of the tier %s", id, faults.Tolerated)
		}
	}
}
