package command

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/kvorum/kvorum/internal/cli"
	"github.com/kvorum/kvorum/jepsen-lite/internal/trial"
)

type sumCmd struct {
	Directories []string `arg:"" name:"directory" help:"Directories of runs."`
}

// sum is the last line of standard output.
type sum struct {
	Runs     int                    `json:"runs"`
	Verdict  trial.Verdict          `json:"verdict"` // the worst verdict of all runs
	Verdicts map[trial.Verdict]int  `json:"verdicts"`
	Seconds  float64                `json:"seconds"`
	Writes   int                    `json:"writes_acknowledged"`
	Nemeses  map[string]trial.Fired `json:"nemeses"`
	Outages  []trial.Outages        `json:"time_without_service"`
}

// Run summarizes the results of several runs.
func (c *sumCmd) Run(p *program) error {
	all := sum{Verdict: trial.Linearizable, Verdicts: map[trial.Verdict]int{}, Nemeses: map[string]trial.Fired{}}
	var faults [][]trial.InjectedFault
	var missing error // the other directories are still summarized
	for _, directory := range c.Directories {
		f, err := trial.Load(directory)
		if err != nil {
			missing = errors.Join(missing, err)
			continue
		}
		p.say("%s: %s by %v, seed %d, %.0f s, %d writes acknowledged",
			directory, f.Verdict, f.DecidedBy, f.Seed, f.Seconds, f.Writes)
		if f.NoReplay != "" {
			p.say("  no replay: %s", f.NoReplay)
		}
		for _, what := range append(f.Findings, f.Doubts...) {
			p.say("  %s", what)
		}
		all.add(f)
		faults = append(faults, f.Faults)
	}
	switch {
	case all.Runs == 0:
		return cli.UsageError{Err: missing}
	case missing != nil && all.Verdict == trial.Linearizable:
		all.Verdict = trial.Undecided
	}
	all.Outages = trial.TimesWithoutService(faults...)
	for _, name := range slices.Sorted(maps.Keys(all.Nemeses)) {
		p.say("  %-20s %4d times, %4d proved", name, all.Nemeses[name].Fired, all.Nemeses[name].Proved)
	}
	p.say("without service:")
	if err := trial.WriteOutages(p.stderr, all.Outages); err != nil {
		return err
	}
	if missing != nil {
		p.say("no result: %v", missing)
	}
	p.say("%s: %d runs, %.0f s, %d writes acknowledged", all.Verdict, all.Runs, all.Seconds, all.Writes)
	line, err := json.Marshal(all)
	if err != nil {
		return err
	}
	fmt.Fprintf(p.stdout, "%s\n", line)
	return exitOf(all.Verdict)
}

func (s *sum) add(f trial.Full) {
	s.Runs++
	s.Verdicts[f.Verdict]++
	s.Seconds += f.Seconds
	s.Writes += f.Writes
	for name, n := range f.Nemeses {
		before := s.Nemeses[name]
		s.Nemeses[name] = trial.Fired{Fired: before.Fired + n.Fired, Proved: before.Proved + n.Proved}
	}
	// Keep the worst verdict. A violation is worse than undecided, which is worse than
	// linearizable.
	if s.Verdict == trial.Linearizable || f.Verdict == trial.Violation {
		s.Verdict = f.Verdict
	}
}
