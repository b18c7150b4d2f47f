package results

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/sim/internal/coverage"
)

// Files, relative to the root of the project.
const (
	campaignsFile = "sim/results/campaigns.jsonl"
	mutantsFile   = "sim/results/mutants.jsonl"
	campaignsPage = "sim/CAMPAIGNS.md"
	mutantsPage   = "sim/MUTANTS.md"
	readme        = "README.md"
)

// Origin says which code was run, and with which flags. The same seed gives a different run at a
// different commit.
type Origin struct {
	Date   string `json:"date"`
	Commit string `json:"commit"`          // ends with + if there were uncommitted changes
	Flags  string `json:"flags,omitempty"` // flags that change the schedules; "" for default seeds
}

// Campaign is the result of a range of seeds.
type Campaign struct {
	Origin
	From     uint64                    `json:"from"`
	To       uint64                    `json:"to"`
	Verdicts map[string]int            `json:"verdicts"`         // number of seeds
	Failed   map[uint64]string         `json:"failed,omitempty"` // the first oracle, by seed
	Virtual  float64                   `json:"virtual_seconds,omitempty"`
	CPU      float64                   `json:"cpu_seconds,omitempty"`
	Coverage map[string]coverage.Count `json:"coverage,omitempty"` // by import path
}

// Mutant is the result of trying to kill one mutant.
type Mutant struct {
	Name string `json:"name"`
	Origin
	Seed       uint64 `json:"seed,omitempty"`        // the seed that killed the mutant, with Oracle or RandomTest
	Oracle     string `json:"oracle,omitempty"`      // the oracle that failed first, if the simulator killed it
	RandomTest string `json:"random_test,omitempty"` // the random test that killed it
	// KilledBy is the test or schedule from the patch's "killed-by" line, if it was run and killed
	// the mutant.
	KilledBy string `json:"killed_by,omitempty"`

	// Tried counts the seeds of the simulator and of the random tests that were run with the
	// mutant, alone or in a group.
	Tried int `json:"seeds_tried"`
	// tried seeds without a verdict, for example because the simulator crashed
	Undecided int `json:"seeds_undecided"`
	Unreached int `json:"seeds_unreached"` // seeds that were skipped because they do not reach the mutant's change
	// HuntCPU is the CPU time, in seconds, that the tried and the skipped seeds take without a
	// mutant. It estimates how long it takes to find an unknown bug of this kind.
	HuntCPU float64 `json:"hunt_cpu_seconds"`
}

// IsKilledByRandomInput reports whether a seed of the simulator or of a random test has killed the
// mutant.
func (m Mutant) IsKilledByRandomInput() bool { return m.Oracle != "" || m.RandomTest != "" }

// Status is what is known about a mutant.
type Status string

// The statuses, the best first.
const (
	Killed             Status = "killed by default seeds"
	KilledByRandomTest Status = "killed by a random test"
	Directed           Status = "killed only by a directed test or run"
	Survived           Status = "survived"
	NotRun             Status = "not run"
)

// Statuses lists all statuses, best first.
func Statuses() []Status { return []Status{Killed, KilledByRandomTest, Directed, Survived, NotRun} }

// Status returns the status of the mutant. For the zero Mutant it is NotRun.
func (m Mutant) Status() Status {
	switch {
	case m.Oracle != "" && m.Flags == "":
		return Killed
	case m.RandomTest != "":
		return KilledByRandomTest
	case m.Oracle != "" || m.KilledBy != "":
		return Directed
	case m.Tried+m.Unreached > 0:
		return Survived
	}
	return NotRun
}

// Evidence says in a few words what has killed the mutant, or why nothing could. It may be "".
func (m Mutant) Evidence() string {
	switch {
	case m.Oracle != "":
		return strings.TrimSpace(fmt.Sprintf("seed %d %s", m.Seed, m.Flags)) + ": " + m.Oracle
	case m.RandomTest != "":
		return m.RandomTest
	case m.KilledBy != "":
		return m.KilledBy
	case m.Undecided > 0:
		return fmt.Sprintf("%d runs without a verdict", m.Undecided)
	case m.Tried == 0 && m.Unreached > 0:
		return fmt.Sprintf("not reached by %d seeds", m.Unreached)
	}
	return ""
}

// Checkout is the root directory of the project.
type Checkout string

func (c Checkout) path(name string) string { return filepath.Join(string(c), name) }

// Origin describes the checkout now. Without git the commit is "unknown".
func (c Checkout) Origin(ctx context.Context, flags string) Origin {
	git := func(args ...string) string {
		out, _ := exec.CommandContext(ctx, "git", append([]string{"-C", string(c)}, args...)...).Output()
		return strings.TrimSpace(string(out))
	}
	o := Origin{
		time.Now().UTC().Format(time.DateOnly),
		cmp.Or(git("rev-parse", "--short=8", "HEAD"), "unknown"),
		strings.TrimSpace(flags),
	}
	if git("status", "--porcelain", "--", "*.go", "*.patch", "*go.mod") != "" {
		o.Commit += "+"
	}
	return o
}

// NextSeed returns the first seed after those of all recorded campaigns.
func (c Checkout) NextSeed() (uint64, error) {
	campaigns, err := ReadLines[Campaign](c.path(campaignsFile))
	next := uint64(1)
	for _, campaign := range campaigns {
		next = max(next, campaign.To+1)
	}
	return next, err
}

// Mutants returns the authoritative result of each mutant, by name. This is normally the latest
// result with default seeds, with two exceptions. A later kill by a test or a directed run replaces
// a result in which the mutant survived. And a result never replaces a better result of the same
// commit.
func (c Checkout) Mutants() (map[string]Mutant, error) {
	all, err := ReadLines[Mutant](c.path(mutantsFile))
	latest := map[string]Mutant{}
	rank := func(m Mutant) int { return slices.Index(Statuses(), m.Status()) }
	for _, m := range all {
		before := latest[m.Name]
		isNoWorse := rank(m) <= rank(before)
		if (m.Flags == "" && (isNoWorse || m.Commit != before.Commit)) || (m.Status() == Directed && isNoWorse) {
			latest[m.Name] = m
		}
	}
	return latest, err
}

// AddCampaign records a campaign and writes the pages again.
func (c Checkout) AddCampaign(campaign Campaign) error {
	return errors.Join(AppendLine(c.path(campaignsFile), campaign), c.WritePages())
}

// AddMutant records a result and regenerates the pages. It does nothing if the same result is
// already recorded, or if the mutant was not run.
func (c Checkout) AddMutant(m Mutant) error {
	if known, err := c.Mutants(); err != nil || known[m.Name] == m || m.Status() == NotRun {
		return err
	}
	return errors.Join(AppendLine(c.path(mutantsFile), m), c.WritePages())
}

// ReadLines reads a file with one JSON value on each line. A missing file is empty.
func ReadLines[T any](name string) (list []T, err error) {
	text, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for line := range bytes.Lines(text) {
		var value T
		if err := json.Unmarshal(line, &value); err != nil {
			return nil, fmt.Errorf("%s:%d: %w", name, len(list)+1, err)
		}
		list = append(list, value)
	}
	return list, err
}

// AppendLine adds a line for ReadLines with one write. It creates the file and its directory.
func AppendLine(name string, value any) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	return errors.Join(json.NewEncoder(f).Encode(value), f.Close())
}
