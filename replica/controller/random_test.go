package controller

import (
	"errors"
	"fmt"
	"maps"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/randomtest"
)

// TestRandomShard runs one shard, with its real journal and stores, through random calls and
// faults. The parts of the test are in these files:
//
//	random_scenario_test.go  what is drawn: settings, faults and calls
//	random_shard_test.go     the nodes, and how they start, stop and crash
//	random_disk_test.go      a disk that is slow, hangs, fails, and loses what was not synced
//	random_faults_test.go    how the steps of a scenario are executed
//	random_clients_test.go   the calls, and the record of their results
//	random_commits_test.go   the record of what the replicas store and apply
//	random_history_test.go   the oracles for the results of the calls
//	random_limits_test.go    the oracles for the limits of docs/configuration.md
//
// A crash happens only while all goroutines wait, for example for a write of the journal or of a
// vote. A power loss damages only the journal. So this test cannot see a missing sync of raft.db or
// of a snapshot; the simulator can.
func TestRandomShard(t *testing.T) {
	// The heap is small, and each connection allocates large buffers. With the default setting, the
	// garbage collector would run all the time.
	defer debug.SetGCPercent(debug.SetGCPercent(400))
	seen := &eventCounts{counts: map[string]int{}}
	counts := randomtest.Counts{Short: 12, Long: scenariosForRareEvents}
	randomtest.Run(t, counts, shardScenarios(), func(t *testing.T, scenario shardScenario) error {
		return runShardScenario(t, scenario, seen)
	})
	t.Log(seen)
	if !t.Failed() {
		must(t, seen.checkNotVacuous())
	}
}

func runShardScenario(t *testing.T, scenario shardScenario, seen *eventCounts) error {
	seen.add(eventScenario)
	s := newRandomShard(t, scenario, seen)
	err := s.run()
	err = errors.Join(err, s.close(), s.violations.first())
	if err == nil {
		err = checkHistory(s.calls.all, s.commits, seen)
	}
	if err != nil {
		return fmt.Errorf("%w\n\nThe steps were:\n%s", err, strings.Join(s.story, "\n"))
	}
	return nil
}

func (s *randomShard) run() error {
	if err := s.form(); err != nil {
		return err
	}
	for _, step := range s.scenario.Steps {
		if err := s.execute(step); err != nil {
			return err
		}
		if s.checkAtRest(); s.violations.first() != nil {
			return nil // the caller reports the violation
		}
	}
	if err := s.recover(); err != nil {
		return err
	}
	return s.checkDiskUse()
}

// firstViolation keeps the first violation that any goroutine has found. Later violations are
// usually its consequences.
type firstViolation struct {
	began time.Time
	mu    sync.Mutex
	err   error
}

func (v *firstViolation) report(format string, arguments ...any) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.err == nil {
		v.err = fmt.Errorf("at %v: %s", time.Since(v.began), fmt.Sprintf(format, arguments...))
	}
}

func (v *firstViolation) first() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.err
}

// These events show that the scenarios do what they are meant to do.
const (
	eventScenario     = "scenarios"
	eventCall         = "calls"
	eventWrite        = "acknowledged writes"
	eventRead         = "answered reads"
	eventRefused      = "writes that were not applied"
	eventUnknown      = "writes of unknown outcome"
	eventTerm         = "terms with a commit"
	eventTwoLeaders   = "acknowledged writes while two replicas believe that they lead"
	eventMembers      = "configurations with a promoted voter"
	eventRestore      = "restored snapshots"
	eventUnsyncedLost = "power losses with unsynced blocks"
	eventLargeValue   = "values above 256 KiB"
	eventSearched     = "histories that porcupine decided"
)

// eventCounts counts events over all scenarios of a run.
type eventCounts struct {
	mu     sync.Mutex
	counts map[string]int
}

func (e *eventCounts) add(event string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.counts[event]++
}

func (e *eventCounts) addIf(happened bool, event string) {
	if happened {
		e.add(event)
	}
}

func (e *eventCounts) String() string {
	var text strings.Builder
	for _, event := range slices.Sorted(maps.Keys(e.counts)) {
		fmt.Fprintf(&text, "\n%9d %s", e.counts[event], event)
	}
	return text.String()
}

// scenariosForRareEvents is the number of scenarios from which on a run must also have had the
// events that only some scenarios have. A shorter run could miss one of them by chance.
const scenariosForRareEvents = 400

func (e *eventCounts) checkNotVacuous() error {
	scenarios := e.counts[eventScenario]
	least := map[string]int{eventWrite: 1, eventRead: 1}
	if scenarios >= scenariosForRareEvents {
		least = map[string]int{
			eventWrite: 20 * scenarios, eventRead: 20 * scenarios, eventRefused: scenarios, eventTerm: 2 * scenarios,
			eventSearched: scenarios / 2,
		}
		rare := []string{eventUnknown, eventTwoLeaders, eventMembers, eventRestore, eventUnsyncedLost, eventLargeValue}
		for _, event := range append(rare, allLimits...) {
			least[event] = 1
		}
	}
	var errs []error
	for event, count := range least {
		if e.counts[event] < count {
			errs = append(errs, fmt.Errorf("%d scenarios had too few of the event %q: %d, want at least %d",
				scenarios, event, e.counts[event], count))
		}
	}
	return errors.Join(errs...)
}
