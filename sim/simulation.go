package sim

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"hash"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/kvorum/kvorum/internal/testkit/traceviewer"
	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim/internal/disk"
	"github.com/kvorum/kvorum/sim/internal/timeline"
	"github.com/kvorum/kvorum/sim/internal/vm"
	"github.com/kvorum/kvorum/sim/internal/vnet"
	"github.com/kvorum/kvorum/sim/schedule"
)

// Simulation is one run. It is not safe for concurrent use, but several simulations can run at the
// same time.
type Simulation struct {
	*schedule.Schedule
	options         Options
	timeline        *timeline.Timeline
	network         *vnet.Network
	trace           *vm.Trace
	nodes           []*Node
	router          *Node // nil without Schedule.Router; not one of nodes
	actions         []*action
	elected         map[replica]time.Duration // when it last became leader
	disasters       []*disaster
	clientHost      *vnet.Host // host of all clients
	history         *history
	nemesis         *nemesis
	creation        creation
	leaders         map[int]*Node // by shard: the node that last became leader
	failures        []Failure
	failed          map[string]int // failures by oracle
	monitor         *monitor
	logs            committedLogs // as of the last replayLogs
	reportedDigests []reportedDigest
	annotations     []lin.Annotation
	reached         map[string]int // rare situations that occurred, by name
	machines        int            // number of machines started so far
	// hash of the memories of machines that have ended for good
	memoryHash     hash.Hash
	plainLinks     map[[2]*vnet.Host]vnet.Conditions // conditions of the network without faults
	clients        []*client
	clockStops     []clockStop        // when clocks of nodes stood still
	starts         map[string][]int64 // by node: when it was started
	ended          bool               // the run is over; later failures do not count
	stopped        bool               // the oracle Options.Until has failed
	undecided      string             // why a check of the applications came to no verdict
	found          map[string]bool    // texts of Options.Find that were found
	recorder       traceviewer.Recorder
	viewerFailures []traceviewer.Failure // failures with their evidence

	writesWithFaults int // acknowledged before the faults ended
}

// Failure is an error that an oracle has found.
type Failure struct {
	Oracle string  `json:"oracle"`
	At     float64 `json:"at"` // simulated time in seconds
	Detail string  `json:"detail"`
	// time of the error itself if the oracle found it later; 0: the same as At
	Since float64 `json:"since,omitempty"`
}

// ShownAt is the simulated time of the error in seconds.
func (f Failure) ShownAt() float64 { return cmp.Or(f.Since, f.At) }

// stream returns the random numbers for one purpose. They do not depend on how many numbers are
// used for other purposes.
func (w *Simulation) stream(name string, number int) *rand.Rand {
	sum := sha256.Sum256(fmt.Appendf(nil, "%d/%s/%d", w.Seed, name, number))
	return rand.New(rand.NewChaCha8(sum))
}

// goroutines returns the random numbers for the order of goroutines.
func (w *Simulation) goroutines(name string, startCount int) *rand.Rand {
	if w.GoroutineSeed == 0 {
		return w.stream("goroutines/"+name, startCount)
	}
	return rand.New(rand.NewPCG(w.GoroutineSeed, w.stream("goroutines/"+name, startCount).Uint64()))
}

func newSimulation(s *schedule.Schedule, o Options) *Simulation {
	t := &timeline.Timeline{}
	w := &Simulation{Schedule: s, options: o, timeline: t, trace: vm.NewTrace(o.Trace), reached: map[string]int{}, failed: map[string]int{}, starts: map[string][]int64{}, found: map[string]bool{}, memoryHash: xxh3.New(), elected: map[replica]time.Duration{}, leaders: map[int]*Node{}}
	w.network = vnet.New(t, w.stream("network", 0).Uint64())
	w.history = newHistory(w)
	for i := range s.Nodes + s.Spares {
		w.nodes = append(w.nodes, w.newNode(schedule.NodeName(i)))
	}
	if s.Router {
		w.router = w.newNode(routerName)
	}
	w.skew()
	w.clientHost = w.network.AddHost("clients")
	w.setLinks()
	w.nemesis = newNemesis(w)
	w.monitor = newMonitor(w)
	return w
}

func (w *Simulation) newNode(name string) *Node {
	n := &Node{Name: name, simulation: w, host: w.network.AddHost(name), disk: disk.New(), clock: vm.NewClock(), rate: 1, leads: map[int]bool{}}
	n.disk.Watch = n.watchDisk
	n.recordDown("is not switched on yet")
	return n
}

// skew sets each node's wall clock wrong, and lets its clocks run too fast or too slow, like real
// clocks.
func (w *Simulation) skew() {
	draw := w.stream("skew", 0)
	for _, n := range w.nodes {
		if w.Skew > 0 {
			n.clock.Jump(time.Duration(draw.Int64N(int64(2*w.Skew))) - time.Duration(w.Skew))
		}
		n.rate = 1 + w.Drift*(2*draw.Float64()-1)
		n.clock.SetRate(0, n.rate)
		n.noteClock()
	}
}

// setLinks gives each connection between two hosts its own delay and its own chance of losing
// packets. So messages that are sent at the same time arrive at different times, and a fault leaves
// some followers one entry behind and others thousands.
func (w *Simulation) setLinks() {
	draw, loss := w.stream("links", 0), w.stream("frailty", 0)
	w.plainLinks = map[[2]*vnet.Host]vnet.Conditions{}
	for _, a := range w.network.Hosts() {
		for _, b := range w.network.Hosts() {
			l := w.network.Link(a, b)
			c := l.Conditions()
			if a != b {
				c.Delay = time.Duration(50+draw.IntN(1500)) * time.Microsecond
				c.Jitter = time.Duration(10+draw.IntN(400)) * time.Microsecond
				c.LossFactor = 0.2 + 1.6*loss.Float64()
			}
			l.Set(c)
			w.plainLinks[[2]*vnet.Host{a, b}] = c
		}
	}
}

// founders are the nodes that create the cluster; the others are spare ones.
func (w *Simulation) founders() []*Node { return w.nodes[:w.Schedule.Nodes] }

// present lists the nodes that were switched on.
func (w *Simulation) present() (list []*Node) {
	for _, n := range w.nodes {
		if n.isOn {
			list = append(list, n)
		}
	}
	return list
}

// alive lists the nodes that were switched on and are not broken for good.
func (w *Simulation) alive() []*Node {
	return slices.DeleteFunc(w.present(), func(n *Node) bool { return n.broken })
}

// now is the simulated time since the start of the run.
func (w *Simulation) now() time.Duration { return time.Duration(w.timeline.Now()) }

// maxFailures is the maximum number of failures that are kept for one oracle, so that one that
// fails all the time does not hide the others.
const maxFailures = 20

func (w *Simulation) fail(oracle, detail string) { w.failSince(0, oracle, detail) }

// failSince is fail for an error that occurred at an earlier time; 0 means now.
func (w *Simulation) failSince(since timeline.Time, oracle, detail string) {
	if w.ended || w.stopped || w.failed[oracle] >= maxFailures || slices.Contains(w.options.Without, oracle) {
		return
	}
	w.failed[oracle]++
	w.failures = append(w.failures, Failure{oracle, w.now().Seconds(), detail, time.Duration(since).Seconds()})
	if w.options.Failed != nil {
		w.options.Failed(w.failures[len(w.failures)-1])
	}
	w.stopped = w.stopped || oracle == w.options.Until || w.options.Until == AnyOracle
	w.recordFailure(cmp.Or(since, w.timeline.Now()), oracle, detail)
	w.logEvent("FAIL %s: %s", oracle, detail)
}

// reach counts a rare situation, see Probes.
func (w *Simulation) reach(probe string) { w.reached[probe]++ }

// logEvent writes a line to the log of the run and to the trace. Changing the text of a line
// therefore changes the hashes of all runs.
func (w *Simulation) logEvent(format string, args ...any) {
	line := fmt.Sprintf(format, args...)
	switch {
	case strings.Contains(line, " leads shard "):
		w.annotate("leader", "", line)
	case strings.HasPrefix(line, "FAIL "):
		w.annotate("failure", "", line)
	}
	w.trace.Note(int64(w.timeline.Now()), line)
	w.log("sim", line+"\n")
}

// maxAnnotations limits the size of the report.
const maxAnnotations = 1000

// annotate marks the current time in the report, for a node, or for all if node is "". Calling the
// returned function makes it a period that ends at that time.
func (w *Simulation) annotate(kind, node, text string) (ends func()) {
	if len(w.annotations) == maxAnnotations {
		return func() {}
	}
	i := len(w.annotations)
	w.annotations = append(w.annotations, lin.Annotation{Kind: kind, Node: node, Text: text, Start: int64(w.timeline.Now())})
	return func() { w.annotations[i].End = int64(w.timeline.Now()) }
}

func (w *Simulation) log(who, text string) {
	for _, wanted := range w.options.Find {
		if !w.found[wanted] && strings.Contains(text, wanted) {
			w.found[wanted] = true
		}
	}
	if w.options.Log != nil {
		fmt.Fprintf(w.options.Log, "%12.6f %-7s %s", w.now().Seconds(), who, text)
	}
}

// advance runs the simulation until the given time, or until done returns true.
func (w *Simulation) advance(end timeline.Time, done func() bool) {
	second := w.now() / time.Second
	for !w.stopped && (done == nil || !done()) && w.timeline.Next(end) {
		if w.options.Progress != nil && w.now()/time.Second > second {
			second = w.now() / time.Second
			w.options.Progress(w.now())
		}
	}
}

func (w *Simulation) node(name string) *Node {
	if name == routerName {
		return w.router
	}
	for _, n := range w.nodes {
		if n.Name == name {
			return n
		}
	}
	return nil
}
