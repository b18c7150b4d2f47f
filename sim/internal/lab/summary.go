package lab

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/coverage"
	"github.com/kvorum/kvorum/sim/internal/faults"
	"github.com/kvorum/kvorum/sim/internal/overlap"
)

// CombinedHash summarizes several runs. Equal hashes mean that all runs were equal.
type CombinedHash struct {
	// SHA-256 of the hashes of all runs, each in hexadecimal with a newline, sorted by seed
	Trace    string              `json:"trace"`
	Memory   string              `json:"memory"`     // the same for the hashes of memories and disks
	Outcomes map[lin.Outcome]int `json:"operations"` // number of operations by outcome
}

// combinedHash expects the results sorted by seed.
func combinedHash(results []*sim.Result) CombinedHash {
	trace, memory, all := sha256.New(), sha256.New(), CombinedHash{Outcomes: map[lin.Outcome]int{}}
	for _, r := range results {
		fmt.Fprintln(trace, r.Trace)
		fmt.Fprintln(memory, r.Memory)
		for outcome, n := range r.Outcomes {
			all.Outcomes[outcome] += n
		}
	}
	all.Trace, all.Memory = hex.EncodeToString(trace.Sum(nil)), hex.EncodeToString(memory.Sum(nil))
	return all
}

// Summary describes a campaign. Its verdict is vacuous if important situations did not occur.
type Summary struct {
	Seeds int    `json:"seeds"`
	From  uint64 `json:"from"`
	To    uint64 `json:"to"`
	CombinedHash
	Verdicts map[sim.Verdict]int `json:"verdicts"`
	// Number of good runs with faults that Raft does not tolerate. They prove nothing.
	GoodBeyondRaft int       `json:"good_beyond_raft"`
	Failing        []Failing `json:"failing"`
	// Checks that failed in any seed, in the order of Failing.
	Oracles []string        `json:"oracles"`
	Fired   map[string]Seen `json:"faults"`
	Reached map[string]Seen `json:"reached"`
	// How often two features met in all runs, and the pairs that never did.
	Met      overlap.Table `json:"features_met"`
	NeverMet []string      `json:"features_never_met"`
	// Missing lists the faults and situations that occurred in no seed. It does not affect the
	// verdict, because chance can be the reason.
	Missing  []string    `json:"missing"`
	Leaders  int         `json:"median_leader_changes"`
	Installs float64     `json:"share_with_install_snapshot"`
	Losses   float64     `json:"share_with_restart_after_loss"`
	Virtual  float64     `json:"virtual_seconds"`
	CPU      float64     `json:"run_seconds"` // sum for all runs
	Wall     float64     `json:"wall_seconds"`
	Verdict  sim.Verdict `json:"verdict,omitempty"`
	// Seeds whose log has a text, by text (Campaign.Find).
	Found map[string][]uint64 `json:"found,omitempty"`
	// Statement coverage by import path. Summarize does not set it.
	Coverage map[string]coverage.Count `json:"coverage,omitempty"`
	// Patch that the program was built with; nil: none.
	Patch *Patch `json:"patch,omitempty"`
}

// Failing is a seed that failed.
type Failing struct {
	Seed    uint64      `json:"seed"`
	Verdict sim.Verdict `json:"verdict"`
	Oracles []string    `json:"oracles"`
	Beyond  []string    `json:"beyond_raft,omitempty"` // faults that occurred and that Raft does not tolerate
}

// Seen says in how many seeds something occurred, and how often.
type Seen struct {
	Seeds int `json:"seeds"`
	Times int `json:"times"`
}

// Summarize calculates the summary and the verdict of a campaign. It expects the results sorted by
// seed.
func Summarize(results []*sim.Result, wall time.Duration) Summary {
	s := Summary{
		Seeds:        len(results),
		CombinedHash: combinedHash(results),
		Wall:         wall.Seconds(),
		Verdict:      sim.Good,
		Verdicts:     map[sim.Verdict]int{},
		Fired:        map[string]Seen{},
		Reached:      map[string]Seen{},
		Found:        map[string][]uint64{},
		// never nil, so that JSON has [] and not null
		Failing:  []Failing{},
		Oracles:  []string{},
		Missing:  []string{},
		Met:      overlap.Table{},
		NeverMet: []string{},
	}
	if len(results) == 0 {
		s.Verdict = sim.Vacuous
		return s
	}
	s.From, s.To = results[0].Seed, results[len(results)-1].Seed
	for _, r := range results {
		s.add(r)
	}
	s.Leaders = medianLeaders(results)
	s.Installs, s.Losses = s.shareThatReached(cluster.ProbeInstall), s.shareThatReached(cluster.ProbeLoss)
	s.NeverMet = s.Met.Missing()
	s.sortFailing()
	s.findMissing()
	s.judge()
	return s
}

// add counts one run.
func (s *Summary) add(r *sim.Result) {
	s.Verdicts[r.Verdict]++
	s.Virtual += r.Virtual
	s.CPU += r.Wall
	if r.Verdict != sim.Good {
		s.Failing = append(s.Failing, Failing{r.Seed, r.Verdict, oraclesOf(r), r.Beyond})
	} else if len(r.Beyond) > 0 {
		s.GoodBeyondRaft++
	}
	for _, text := range r.Found {
		s.Found[text] = append(s.Found[text], r.Seed)
	}
	count(s.Fired, r.Fired)
	count(s.Reached, r.Reached)
	s.Met.Add(r.Met)
}

func medianLeaders(results []*sim.Result) int {
	leaders := make([]int, len(results))
	for i, r := range results {
		leaders[i] = r.Reached[cluster.ProbeLeader]
	}
	slices.Sort(leaders)
	return leaders[len(leaders)/2]
}

// shareThatReached returns the fraction of seeds in which a probe was reached, from 0 to 1.
func (s *Summary) shareThatReached(probe string) float64 {
	return float64(s.Reached[probe].Seeds) / float64(s.Seeds)
}

// sortFailing sorts the failing seeds, the worst verdict first, and lists their checks in this
// order.
func (s *Summary) sortFailing() {
	slices.SortFunc(s.Failing, func(a, b Failing) int {
		return cmp.Or(cmp.Compare(rank(a.Verdict), rank(b.Verdict)), cmp.Compare(a.Seed, b.Seed))
	})
	for _, f := range s.Failing {
		for _, o := range f.Oracles {
			if !slices.Contains(s.Oracles, o) {
				s.Oracles = append(s.Oracles, o)
			}
		}
	}
}

// oraclesOf returns the oracles that failed in a run. The result is never nil, so that JSON has []
// and not null.
func oraclesOf(r *sim.Result) []string { return append([]string{}, r.Oracles()...) }

func rank(v sim.Verdict) int {
	return slices.Index([]sim.Verdict{sim.Failed, sim.Undecided, sim.Vacuous, sim.Good}, v)
}

func count(total map[string]Seen, one map[string]int) {
	for id, times := range one {
		if times > 0 {
			seen := total[id]
			total[id] = Seen{seen.Seeds + 1, seen.Times + times}
		}
	}
}

// judged is the minimum number of seeds that a campaign needs in order to report what occurred too
// rarely.
const judged = 200

// findMissing fills s.Missing. It skips the faults that default seeds never generate.
func (s *Summary) findMissing() {
	if !s.Judged() {
		return
	}
	for _, id := range slices.Concat(faults.ClassesOf(faults.Tolerated), faults.ClassesOf(faults.Detectable)) {
		if s.Fired[id].Seeds == 0 {
			s.Missing = append(s.Missing, "fault "+id)
		}
	}
	for _, p := range sim.Probes() {
		if s.Reached[p.ID].Seeds == 0 {
			s.Missing = append(s.Missing, "probe "+p.ID)
		}
	}
}

// Judged reports whether the campaign is large enough to say what occurred too rarely.
func (s *Summary) Judged() bool { return s.Seeds >= judged }

// One seed in vacuousIn may be vacuous in a good campaign. The faults of a seed can leave its
// clients no time, which is no bug, and happens in about one seed of a thousand.
const vacuousIn = 50

func (s *Summary) judge() {
	switch {
	case s.Verdicts[sim.Failed] > 0:
		s.Verdict = sim.Failed
	case s.Verdicts[sim.Undecided] > 0:
		s.Verdict = sim.Undecided
	case s.Verdicts[sim.Vacuous] > s.Seeds/vacuousIn:
		s.Verdict = sim.Vacuous
	case s.Judged() && (s.Leaders < 3 || s.Installs < 0.3 || s.Losses < 0.3):
		s.Verdict = sim.Vacuous
	}
}
