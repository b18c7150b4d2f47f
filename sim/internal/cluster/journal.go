package cluster

import (
	"cmp"
	"fmt"
	"hash"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/traceviewer"
	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim/internal/disk"
	"github.com/kvorum/kvorum/sim/internal/timeline"
	"github.com/kvorum/kvorum/sim/internal/vm"
	"github.com/kvorum/kvorum/sim/schedule"
)

// Journal records what happens in a run: failures, probes, the log and the trace.
type Journal struct {
	options        Options
	known          *schedule.KnownFailure // may be nil
	timeline       *timeline.Timeline
	Trace          *vm.Trace
	evidence       func() traceviewer.Evidence // returns the evidence for the failure that is being reported
	Failures       []Failure
	failed         map[string]int // failures by oracle
	Annotations    []lin.Annotation
	Reached        map[string]int  // rare situations that occurred, by name
	MemoryHash     hash.Hash       // hash of the memories of VMs that will not run again
	ended          bool            // the run is over; later failures do not count
	Stopped        bool            // a failure has ended the run
	Found          map[string]bool // texts of Options.Find that were found
	Recorder       traceviewer.Recorder
	ViewerFailures []traceviewer.Failure // failures with their evidence
}

// These are the probes by which campaigns are judged.
const (
	ProbeLeader  = "another leader"
	ProbeInstall = "InstallSnapshot sent"
	ProbeLoss    = "unsynced data lost"
)

// Failure is an error that an oracle has found.
type Failure struct {
	Oracle string  `json:"oracle"`
	At     float64 `json:"at"` // simulated time in seconds
	Detail string  `json:"detail"`
	// Since is the time of the error itself, if the oracle found the error only later. 0 means the
	// same time as At.
	Since float64 `json:"since,omitempty"`
}

// ShownAt is the simulated time of the error in seconds.
func (f Failure) ShownAt() float64 { return cmp.Or(f.Since, f.At) }

// maxFailures is the maximum number of failures that are kept for one oracle, so that an oracle
// that fails all the time does not hide the others.
const maxFailures = 20

func (j *Journal) Fail(oracle, detail string) { j.FailSince(0, oracle, detail) }

// FailSince is like Fail, but for an error that occurred at the earlier time since. If since is 0,
// the error occurred now.
func (j *Journal) FailSince(since timeline.Time, oracle, detail string) {
	j.fail(since, oracle, detail, j.options.Until == AnyOracle)
}

// FailAndContinue is like FailSince, but the run ends only if Options.Until names this very oracle.
// It is for failures that leave the data intact, so that the other checks are still meaningful.
func (j *Journal) FailAndContinue(since timeline.Time, oracle, detail string) {
	j.fail(since, oracle, detail, false)
}

func (j *Journal) fail(since timeline.Time, oracle, detail string, stops bool) {
	if j.ended || j.Stopped || j.failed[oracle] >= maxFailures || slices.Contains(j.options.Without, oracle) {
		return
	}
	j.failed[oracle]++
	j.Failures = append(j.Failures, Failure{
		oracle, j.timeline.Elapsed().Seconds(), detail, time.Duration(since).Seconds(),
	})
	if j.options.Failed != nil {
		j.options.Failed(j.Failures[len(j.Failures)-1])
	}
	j.Stopped = stops || oracle == j.options.Until || j.known.Matches(oracle, detail)
	j.recordFailure(cmp.Or(since, j.timeline.Now()), oracle, detail)
	j.LogEvent("FAIL %s: %s", oracle, detail)
}

// Reach counts one occurrence of a probe, which is a rare situation. sim.Probes lists the probes.
func (j *Journal) Reach(probe string) { j.Reached[probe]++ }

// LogEvent writes a line to the log of the run and to the trace. Changing the text of a line
// therefore changes the hashes of all runs.
func (j *Journal) LogEvent(format string, args ...any) {
	line := fmt.Sprintf(format, args...)
	switch {
	case strings.Contains(line, " leads shard "):
		j.Annotate("leader", "", line)
	case strings.HasPrefix(line, "FAIL "):
		j.Annotate("failure", "", line)
	}
	j.Trace.Note(int64(j.timeline.Now()), line)
	j.log("sim", line+"\n")
}

// maxAnnotations limits the size of the report.
const maxAnnotations = 1000

// Annotate marks the current time in the report, for one node, or for all nodes if node is "".
// Calling the returned function extends the mark to a period that ends at the time of that call.
func (j *Journal) Annotate(kind, node, text string) (ends func()) {
	if len(j.Annotations) == maxAnnotations {
		return func() {}
	}
	i := len(j.Annotations)
	j.Annotations = append(j.Annotations, lin.Annotation{
		Kind:  kind,
		Node:  node,
		Text:  text,
		Start: int64(j.timeline.Now()),
	})
	return func() { j.Annotations[i].End = int64(j.timeline.Now()) }
}

func (j *Journal) log(who, text string) {
	for _, wanted := range j.options.Find {
		if !j.Found[wanted] && strings.Contains(text, wanted) {
			j.Found[wanted] = true
		}
	}
	if j.options.Log != nil {
		fmt.Fprintf(j.options.Log, "%12.6f %-7s %s", j.timeline.Elapsed().Seconds(), who, text)
	}
}

// record tells the trace viewer whether the state s holds from now on.
func (j *Journal) record(s traceviewer.Subject, holds bool) {
	j.Recorder.Set(int64(j.timeline.Elapsed()), s, holds)
}

func (j *Journal) recordDown(n *Node, how string) {
	j.Recorder.Down(int64(j.timeline.Elapsed()), n.Name, how)
}

func (j *Journal) recordLeader(n *Node, shard int, leads bool) {
	j.record(traceviewer.Subject{State: traceviewer.Leader, Node: n.Name, Shard: wire.Shard(shard)}, leads)
}

func (j *Journal) recordCrash(n *Node, power bool, loss disk.Loss) {
	switch {
	case !power:
		j.recordDown(n, "is killed")
	case loss == disk.Loss{}:
		j.recordDown(n, "loses power")
	default:
		j.recordDown(n, "loses power, and its disk loses data that was not synced")
	}
}

func (j *Journal) RecordFault(id, about string, nodes []*Node) (ends func()) {
	var names []string
	for _, n := range nodes {
		names = append(names, n.Name)
	}
	end := j.Recorder.Fault(int64(j.timeline.Elapsed()), id, about, strings.Join(names, ", "))
	return func() { end(int64(j.timeline.Elapsed())) }
}

func (j *Journal) recordFailure(at timeline.Time, oracle, detail string) {
	f := traceviewer.Failure{Check: oracle, Detail: detail, At: int64(at)}
	f.Evidence = j.evidence()
	j.ViewerFailures = append(j.ViewerFailures, f)
}
