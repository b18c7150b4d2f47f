package lab

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/testrun"
	"github.com/kvorum/kvorum/internal/testkit/traceviewer"
	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/schedule"
)

// Files in the directory of a run.
const (
	ScheduleFile    = "schedule.json"
	ResultFile      = "result.json"
	HistoryFile     = "history.jsonl"
	LogFile         = "log.txt"
	CommitsFile     = "commits.jsonl"
	ReportDirectory = "report" // a web page; begins at index.html
	ReadmeFile      = "README.txt"
	ShrunkFile      = "shrunk.json" // the shorter schedule
	// directory for the files of a run that has not ended, or was interrupted
	unfinished = "unfinished"
	markFile   = ".kvsim" // marks a directory that kvsim wrote and may replace
)

// ViewerOf returns the file name of the trace viewer page that belongs to a schedule file.
func ViewerOf(scheduleFile string) string {
	return strings.TrimSuffix(scheduleFile, ".json") + "." + traceviewer.File
}

// Directory is the output directory of one run. The files of an earlier run in the same directory
// are kept until the new run has ended.
type Directory struct {
	path string
	log  *os.File
	text *bufio.Writer
}

// Kind describes a kind of output directory by the files that kvsim writes into it, as names or
// patterns.
type Kind []string

// OfRun returns the Kind of the directory of one run.
func OfRun() Kind {
	return Kind{
		ScheduleFile, ResultFile, HistoryFile, LogFile, CommitsFile, ReportDirectory, ReadmeFile, ShrunkFile,
		traceviewer.File, ViewerOf(ShrunkFile), unfinished,
	}
}

// CoverageFile is the profile of a campaign for "go tool cover".
const CoverageFile = "coverage.out"

// OfCampaign returns the Kind of a campaign's directory, which has the schedules that failed, their
// trace viewer pages, and the coverage profile.
func OfCampaign() Kind { return Kind{"seed-*.json", ViewerOf("seed-*.json"), CoverageFile} }

// MayMake returns the error that Make would return, without changing anything. Call it before a
// long run.
func (k Kind) MayMake(path string) error {
	if err := testrun.MayBeNew(path, markFile); err != nil {
		return err
	}
	list, err := os.ReadDir(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range list {
		own := func(pattern string) bool {
			ok, _ := filepath.Match(pattern, e.Name())
			return ok
		}
		if e.Name() != markFile && !slices.ContainsFunc(k, own) {
			return fmt.Errorf(
				"%s contains %s, which would be deleted: move it away, or name another directory with --out",
				path, e.Name())
		}
	}
	return err
}

// Make creates a directory. It replaces an existing one only if kvsim wrote everything in it.
func (k Kind) Make(path string) error {
	if err := k.MayMake(path); err != nil {
		return err
	}
	return testrun.NewDirectory(path, markFile)
}

// NewDirectory creates the output directory for a run of s. Finish replaces the files of an earlier
// run, but only if kvsim wrote everything in the directory.
func NewDirectory(path string, s *schedule.Schedule) (*Directory, error) {
	if err := OfRun().MayMake(path); err != nil {
		return nil, err
	}
	if err := testrun.KeepDirectory(path, markFile); err != nil {
		return nil, err
	}
	work := filepath.Join(path, unfinished)
	if err := errors.Join(os.RemoveAll(work), os.Mkdir(work, 0o755)); err != nil {
		return nil, fmt.Errorf("directory for the run: %w", err)
	}
	log, err := os.Create(filepath.Join(work, LogFile))
	if err != nil {
		return nil, fmt.Errorf("directory for the run: %w", err)
	}
	f := &Directory{path: path, log: log, text: bufio.NewWriterSize(log, 1<<20)}
	return f, f.write(ScheduleFile, s.Write) // write it now, because it is needed even if the run is interrupted
}

// Log gets the log of the nodes and of the simulation.
func (f *Directory) Log() io.Writer { return f.text }

// Record describes a run. It is in the directory of the run, and in the last line of kvsim run.
type Record struct {
	*sim.Result
	Failed []string `json:"oracles"`         // names of the failed checks, in the order in which they failed
	Why    string   `json:"why,omitempty"`   // why the verdict is not good, as text
	Patch  *Patch   `json:"patch,omitempty"` // the patch that the programs were built with, or nil
	// Only after a replay: whether the run was exactly the same as the earlier one. nil: unknown.
	Same *bool `json:"same,omitempty"`
}

// NewRecord describes a result. Lists are never nil, so that JSON has [] and not null.
func NewRecord(r *sim.Result, p *Patch) *Record {
	if r.Failures == nil {
		r.Failures = []cluster.Failure{}
	}
	return &Record{Result: r, Failed: oraclesOf(r), Why: r.Reason(), Patch: p}
}

// readme is the text of README.txt.
func readme(path string, r *Record) string {
	patch := ""
	if r.Patch != nil {
		patch = " --patch " + r.Patch.Path
	}
	return fmt.Sprintf(`Seed %d: %s
Open the trace viewer:           %[3]s/%[11]s
Look at the report:              %[3]s/%[5]s/index.html
Run it again:                    kvsim replay %[3]s%[4]s
Make it shorter, if it fails:    kvsim shrink %[3]s%[4]s

%[6]s: the seed, the nodes, the clients and the faults. With the same program it gives the same run.
%[7]s: the result, with hashes of everything that happened
%[8]s: the log of all nodes and of the simulation
%[9]s: the operations of the clients
%[10]s: the writes that the nodes committed
`, r.Seed, cmp.Or(r.Reason(), "good"), path, patch, ReportDirectory, ScheduleFile, ResultFile, LogFile, HistoryFile,
		CommitsFile, traceviewer.File)
}

// Finish writes the result, history, report and trace viewer, and replaces the files of an earlier
// run.
func (f *Directory) Finish(s *schedule.Schedule, r *Record) error {
	history := lin.History{Model: lin.Kvorum, Operations: r.History, Annotations: r.Annotations}
	report := *r.Report
	// a run can fail although its history is linearizable
	report.Headline, report.Details = r.Reason(), besides(s, r)
	report.Findings, report.Viewer = findings(r), "../"+traceviewer.File
	if err := errors.Join(
		f.text.Flush(), f.log.Close(),
		f.write(ReadmeFile, func(w io.Writer) error { return writeString(w, readme(f.path, r)) }),
		f.write(ResultFile, func(w io.Writer) error {
			e := json.NewEncoder(w)
			e.SetIndent("", "  ")
			return e.Encode(r)
		}),
		f.write(HistoryFile, func(w io.Writer) error { return testrun.WriteHistory(w, history) }),
		f.write(CommitsFile, func(w io.Writer) error { return writeCommits(w, r.Result) }),
		r.Viewer.WriteFile(filepath.Join(f.path, unfinished, traceviewer.File)),
		lin.WriteReport(filepath.Join(f.path, unfinished, ReportDirectory), history, report),
	); err != nil {
		return err
	}
	return f.replace()
}

// replace deletes the files of an earlier run, and moves the new files out of the subdirectory
// "unfinished".
func (f *Directory) replace() error {
	if err := OfRun().MayMake(f.path); err != nil {
		return err
	}
	old, err := os.ReadDir(f.path)
	if err != nil {
		return fmt.Errorf("directory for the run: %w", err)
	}
	for _, e := range old {
		if e.Name() != markFile && e.Name() != unfinished {
			err = errors.Join(err, os.RemoveAll(filepath.Join(f.path, e.Name())))
		}
	}
	work := filepath.Join(f.path, unfinished)
	made, none := os.ReadDir(work)
	for _, e := range made {
		err = errors.Join(err, os.Rename(filepath.Join(work, e.Name()), filepath.Join(f.path, e.Name())))
	}
	if err := errors.Join(err, none, os.Remove(work)); err != nil {
		return fmt.Errorf("replace the files of an earlier run: %w", err)
	}
	return nil
}

// findings lists the first failure of each oracle. It leaves out the linearizability oracles, whose
// failures the report already shows.
func findings(r *Record) (list []lin.Finding) {
	told := map[string]bool{"linearizability": true, "porcupine": true, "replay": true, "methods agree": true}
	for _, f := range slices.SortedStableFunc(slices.Values(r.Failures), func(a, b cluster.Failure) int {
		return cmp.Compare(a.ShownAt(), b.ShownAt())
	}) {
		if !told[f.Oracle] {
			list = append(list, lin.Finding{
				At:   int64(f.ShownAt() * float64(time.Second)),
				Text: f.Oracle + ": " + f.Detail,
			})
		}
		told[f.Oracle] = true
	}
	return list
}

// besides describes the run and its failures for the report, which otherwise knows only the
// history.
func besides(s *schedule.Schedule, r *Record) string {
	var b strings.Builder
	fmt.Fprintf(&b, "seed %d: nodes %d, shards %d, clients %d, keys %d, faults %d, %s\n",
		s.Seed, s.Nodes, s.Shards, s.Workload.Clients+s.Workload.Bound, s.Workload.Keys, len(s.Faults), s.Duration)
	if r.Patch != nil {
		fmt.Fprintf(&b, "with the patch %s (SHA-256 %s)\n", r.Patch.Path, r.Patch.SHA256)
	}
	for _, f := range r.Failures {
		fmt.Fprintf(&b, "%9.3f s  %s: %s\n", f.ShownAt(), f.Oracle, f.Detail)
	}
	return b.String()
}

func writeString(w io.Writer, text string) error {
	_, err := io.WriteString(w, text)
	return err
}

func writeCommits(w io.Writer, r *sim.Result) error {
	commits := lin.NewCommitWriter(w)
	for _, c := range r.Commits {
		if err := commits.Write(c); err != nil {
			return err
		}
	}
	return commits.Flush()
}

func (f *Directory) write(name string, write func(io.Writer) error) error {
	return testrun.WriteFile(filepath.Join(f.path, unfinished, name), write)
}

// ReadResult reads the result from the directory of a run.
func ReadResult(path string) (*Record, error) {
	b, err := os.ReadFile(filepath.Join(path, ResultFile))
	if err != nil {
		return nil, fmt.Errorf("result: %w", err)
	}
	var r Record
	if err := json.Unmarshal(b, &r); err != nil {
		return nil, fmt.Errorf("result %s: %w", path, err)
	}
	if r.Result == nil {
		return nil, fmt.Errorf("result %s: it does not describe a run", path)
	}
	return &r, nil
}
