// Package randomtest runs the random tests of components. Such a test draws a scenario of calls and
// faults with rapid, and runs the real component through the scenario in virtual time.
//
// Two environment variables control all of these tests:
//
//	KVORUM_TEST_TIME=5m   make a long run, which takes at least this time
//	RAPID_SEED=42         begin with this seed, instead of a random seed
//
// A seed determines the scenario, but not the order of goroutines. To see a failure again, it may
// therefore be necessary to repeat the seed with go test -count.
package randomtest

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// TimeVariable names the environment variable that says how long a random test runs.
const TimeVariable = "KVORUM_TEST_TIME"

// Counts says how many scenarios a test runs.
type Counts struct {
	// Short is the number of scenarios of an ordinary run.
	Short int
	// Long is the smallest number of scenarios if TimeVariable is set. A test can require rare
	// events of so many scenarios, however slow the machine is.
	Long int
}

// Run draws scenarios, and calls run with each of them under memnet.Test. If run returns an error,
// rapid looks for a smaller scenario that fails too, and the test fails with that scenario and its
// seed. If TimeVariable is set, Run continues until that time has passed and counts.Long scenarios
// have run.
//
// The test must not call t.Parallel, because Run changes the flags of rapid, which are global.
func Run[S any](t *testing.T, counts Counts, scenarios *rapid.Generator[S], run func(*testing.T, S) error) {
	t.Helper()
	deadline, remaining := time.Now(), counts.Short
	if duration := timeToRun(t); duration > 0 {
		deadline, remaining = deadline.Add(duration), counts.Long
	}
	seed := flag.Lookup("rapid.seed").Value.(flag.Getter).Get().(uint64)
	if seed == 0 {
		seed = newSeed()
	}
	setFlag(t, "rapid.checks", strconv.Itoa(counts.Short))
	setFlag(t, "rapid.nofailfile", "true")
	for ; ; seed = newSeed() {
		// The seed is printed first, because a panic in another goroutine ends the process at once.
		fmt.Printf("%s: %d scenarios from RAPID_SEED=%d\n", t.Name(), counts.Short, seed)
		setFlag(t, "rapid.seed", strconv.FormatUint(seed, 10))
		rapid.Check(t, func(draws *rapid.T) {
			scenario := scenarios.Draw(draws, "scenario")
			defer time.AfterFunc(longestScenario, func() { reportHang(scenario) }).Stop()
			var err error
			memnet.Test(t, func(t *testing.T) { err = run(t, scenario) })
			if err != nil {
				draws.Fatal(err)
			}
		})
		if remaining -= counts.Short; remaining <= 0 && !time.Now().Before(deadline) {
			return
		}
	}
}

// longestScenario is the real time after which a scenario is considered to hang.
const longestScenario = 3 * time.Minute

// reportHang ends the process. It prints only the goroutines that keep virtual time from passing,
// because they would be hard to find among the thousands that a panic prints.
func reportHang(scenario any) {
	fmt.Printf("this scenario has not ended within %v:\n%+v\n\n", longestScenario, scenario)
	stacks := make([]byte, 64<<20)
	for stack := range strings.SplitSeq(string(stacks[:runtime.Stack(stacks, true)]), "\n\n") {
		header, _, _ := strings.Cut(stack, "\n")
		if strings.Contains(header, "synctest bubble") && !strings.Contains(header, "(durable)") {
			fmt.Printf("%s\n\n", stack)
		}
	}
	os.Exit(1)
}

// newSeed returns a seed that is short enough to type, and is never 0.
func newSeed() uint64 { return 1 + rand.Uint64N(1e12) }

func timeToRun(t *testing.T) time.Duration {
	t.Helper()
	text := os.Getenv(TimeVariable)
	if text == "" {
		return 0
	}
	duration, err := time.ParseDuration(text)
	if err != nil {
		t.Fatalf("%s must be a duration such as 5m: %v", TimeVariable, err)
	}
	return duration
}

// setFlag changes a flag until the test ends.
func setFlag(t *testing.T, name, value string) {
	t.Helper()
	before := flag.Lookup(name).Value.String()
	if err := flag.Set(name, value); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = flag.Set(name, before) }) // the flag has had this value
}
