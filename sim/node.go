package sim

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/traceviewer"
	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim/internal/disk"
	"github.com/kvorum/kvorum/sim/internal/steps"
	"github.com/kvorum/kvorum/sim/internal/tap"
	"github.com/kvorum/kvorum/sim/internal/timeline"
	"github.com/kvorum/kvorum/sim/internal/vm"
	"github.com/kvorum/kvorum/sim/internal/vnet"
	"github.com/kvorum/kvorum/sim/schedule"
	"github.com/kvorum/kvorum/store"
)

// Node is one computer of the cluster, with replicas of several shards. Its program can stop and
// start again; its disk and its clock stay.
type Node struct {
	Name       string
	simulation *Simulation
	host       *vnet.Host
	disk       *disk.Disk
	clock      *vm.Clock
	rate       float64     // speed of the clock without faults
	machine    *vm.Machine // the running or the last program; nil before the first start
	startCount int
	up         bool
	isOn       bool // the computer was switched on for the first time
	// the shards that it leads according to its log; it may not have committed anything yet
	leads         map[int]bool
	broken        bool // until the end of the run; the checks ignore the node
	stopRequested bool // it was asked to stop, so it may exit
	line          []byte
	lastOutput    string // last line of the running program that is not in the format of the log

	downCount   int           // number of faults that keep the node down
	pauseCount  int           // number of faults that pause the program
	freezeCount int           // number of faults that stop its clock
	frozenAt    timeline.Time // when its clock stopped

	clockPeriods []clockPeriod // since the start of the run
	refuseCount  int           // number of faults that make it refuse connections
	// Until this time, a failed access to the disk is a valid reason for the program to exit or to
	// stop late.
	disturbedUntil timeline.Time
	// Until this time, accesses to the disk hang. This may be after the end of the fault.
	diskHangsUntil timeline.Time
	excused        bool   // it was asked to stop during a fault, so it may stop late
	swapped        bool   // it has another node's disk
	damage         string // kind of damage on its disk that the node must detect; "": none
	mustRefuse     bool   // the damage is such that the program must not even start to serve
	outsideCore    bool   // it is broken only until the core has recovered
	lost           bool   // it has died for good, and the cluster must replace it
	beyondRaft     bool   // its disk has damage that Raft does not tolerate

	joinsOnlyItself bool // its --join names no other node
}

// hasLostDisk reports whether the data on the node's disk can no longer be relied on.
func (n *Node) hasLostDisk() bool { return n.broken || n.damage != "" || n.beyondRaft }

const (
	apiPort  = 8080
	peerPort = 7080
	sigTERM  = 15
)

// join is the value of --join: normally the addresses of the first nodes.
func (n *Node) join() string {
	var list []string
	for _, first := range n.simulation.founders() {
		if first == n || !n.joinsOnlyItself {
			list = append(list, fmt.Sprintf("%s:%d", first.Name, peerPort))
		}
	}
	return strings.Join(list, ",")
}

// shardOf is the shard that answered an operation, or for one without an answer the first shard of
// its key.
func (w *Simulation) shardOf(o *lin.Operation) int {
	if o.Receipt != nil {
		return int(o.Receipt.Shard)
	}
	function, _ := store.ParseSlotFunction(cmp.Or(w.Flag("slot-function"), "last-byte"))
	return int(function.Slot([]byte(o.Key))) % w.Shards
}

func (n *Node) endpoint() string {
	scheme := "http"
	if n.simulation.isSecured() {
		scheme = "https"
	}
	return fmt.Sprintf("%s://%s:%d", scheme, n.Name, apiPort)
}

// isSecured reports whether all connections use TLS, and clients need a token.
func (w *Simulation) isSecured() bool {
	return slices.Contains(w.Flags, "--secret-file="+schedule.SecretFile)
}

func (w *Simulation) endpoints(nodes []*Node) string {
	var list []string
	for _, n := range nodes {
		list = append(list, n.endpoint())
	}
	return strings.Join(list, ",")
}

func (n *Node) args() []string {
	w := n.simulation
	args := []string{"kvorum", "serve", "--data=/data", "--name=" + n.Name, "--join=" + n.join(), fmt.Sprintf("--shards=%d", w.Shards), "--cluster=sim",
		fmt.Sprintf("--listen=0.0.0.0:%d", apiPort), fmt.Sprintf("--peer-listen=0.0.0.0:%d", peerPort),
		fmt.Sprintf("--advertise-api=%s:%d", n.Name, apiPort), fmt.Sprintf("--advertise-peer=%s:%d", n.Name, peerPort), "--memory-quota=64MiB", "--log-format=json", "--log-level=debug"}
	if w.isSecured() {
		// The keys are for the monitor.
		args = append(args, "--log-peer-keys")
	} else {
		args = append(args, "--insecure")
	}
	if args = append(args, w.Flags...); n == w.router {
		return n.routerArgs(args)
	}
	return args
}

// clusterSecret is the content of schedule.SecretFile.
const clusterSecret = "5ec2e7000000000000000000000000000000000000000000000000000000001d\n"

// start starts the program.
func (n *Node) start() {
	w := n.simulation
	n.startCount++
	n.up, n.stopRequested, n.line, n.lastOutput = true, false, nil, ""
	clear(n.leads)
	n.pauseCount, n.disturbedUntil, n.diskHangsUntil, n.excused = 0, 0, 0, false
	n.disk.Put(strings.TrimPrefix(schedule.SecretFile, "/"), []byte(clusterSecret))
	n.host.Start()
	w.record(traceviewer.Subject{State: traceviewer.Down, Node: n.Name}, false)
	w.starts[n.Name] = append(w.starts[n.Name], int64(w.timeline.Now()))
	w.monitor.started(n)
	c := vm.Config{
		Program: w.options.Programs.Node, Args: n.args(), Disk: n.disk, Host: n.host, Clock: n.clock,
		Random: w.stream("random/"+n.Name, n.startCount),
		Output: func(_ int, b []byte) { n.readOutput(b) },
		Exited: n.exited,
		DiskDelay: func(kind disk.Kind, path string, bytes int) time.Duration {
			return w.nemesis.diskDelay(n, kind, path, bytes)
		},
	}
	if !w.Stock {
		c.Schedule, c.Scheduled = w.goroutines(n.Name, n.startCount), w.options.Goroutines
	}
	if w.nemesis.watchesCalls(n) {
		c.Called = func(function string) bool { return w.nemesis.called(n, function) }
	}
	n.machine = w.startMachine(c)
	w.nemesis.applyMachineRules(n)
	w.logEvent("%s starts, life %d", n.Name, n.startCount)
}

func (w *Simulation) startMachine(c vm.Config) *vm.Machine {
	c.Number, c.Timeline, c.Trace = w.machines, w.timeline, w.trace
	w.machines++
	return vm.Start(context.Background(), c)
}

func (n *Node) exited(code int, err error) {
	n.up = false
	n.host.Crash(false)
	n.recordDown(fmt.Sprintf("exits with code %d", code))
	n.simulation.logEvent("%s exited with code %d", n.Name, code)
	if n.panicked() && !n.beyondRaft { // a panic is always an error
		n.simulation.fail("exit", fmt.Sprintf("%s ended with a panic: %s", n.Name, n.lastOutput))
		n.simulation.nemesis.supervise(n)
		return
	}
	if n.stopRequested || n.broken {
		n.simulation.nemesis.stopped(n, code)
		return
	}
	n.simulation.nemesis.exitedUnexpectedly(n, code, err)
}

// tryHelp is the start of a line that follows the error message about a wrong flag.
const tryHelp = "Try '"

// handlerPanicked is what a node logs when net/http recovers from a panic.
const handlerPanicked = "the handler of a request panicked"

// panicked reports whether the program ended with a panic or a fatal error.
func (n *Node) panicked() bool {
	return strings.HasPrefix(n.lastOutput, goPanic) || strings.HasPrefix(n.lastOutput, goFatal)
}

// How the last message of a Go program begins if it ends with an error.
const (
	goPanic = "panic: "
	goFatal = "fatal error: "
)

// crash ends the program. With power, the node also loses what was not synced and all network
// state; otherwise the process was only killed.
func (n *Node) crash(power bool, plan disk.Plan) disk.Loss {
	if !n.up {
		return disk.Loss{}
	}
	n.up = false
	n.machine.Kill()
	n.host.Crash(power)
	var loss disk.Loss
	if power {
		loss = n.disk.Crash(plan, n.simulation.stream("crash/"+n.Name, n.startCount))
	}
	n.recordCrash(power, loss)
	n.simulation.monitor.crashed(n)
	n.simulation.logEvent("%s crashed, power %t, lost %+v", n.Name, power, loss)
	return loss
}

// preferred counts the unfair choices of the goroutine scheduler since the last start.
func (n *Node) preferred() uint64 {
	if n.machine == nil {
		return 0
	}
	return n.machine.Preferred()
}

// stop sends SIGTERM.
func (n *Node) stop() {
	n.stopRequested = true
	n.machine.Signal(sigTERM)
}

func (n *Node) watchDisk(c disk.Call) disk.Verdict { return n.simulation.nemesis.diskCall(n, c) }

// readOutput splits the output of the node into lines.
func (n *Node) readOutput(b []byte) {
	n.line = append(n.line, b...)
	for {
		line, rest, found := bytes.Cut(n.line, []byte("\n"))
		if !found {
			return
		}
		n.line = rest
		if n.simulation.monitor.tap.Key(string(line)) {
			continue
		}
		n.simulation.log(n.Name, string(line)+"\n")
		n.readLogLine(line)
	}
}

func (n *Node) readLogLine(line []byte) {
	var entry struct {
		Level, Msg string
		Shard      *int   // of the replica that the line is about
		Replica    string // its id in Raft, if the line names it
	}
	if json.Unmarshal(line, &entry) != nil {
		if !n.panicked() && !bytes.HasPrefix(line, []byte(tryHelp)) {
			n.lastOutput = string(line) // of a panic, keep the first line
		}
		n.simulation.nemesis.logLine(n, string(line))
		return
	}
	if entry.Msg == handlerPanicked && !n.beyondRaft {
		n.simulation.fail("exit", fmt.Sprintf("%s: %s", n.Name, line))
	}
	if entry.Msg == "created a cluster" {
		n.simulation.createdCluster(n)
	}
	if entry.Msg == "serving" && n.mustRefuse {
		n.simulation.fail("damaged record", fmt.Sprintf("%s serves although its node.json has a wrong bit", n.Name))
	}
	shard := noShard
	if entry.Shard != nil {
		shard = *entry.Shard
	}
	n.simulation.nemesis.signal(tap.Signal{Text: steps.LogSignal + entry.Msg, Shard: shard, From: n.Name})
	if entry.Shard != nil {
		if strings.HasPrefix(entry.Msg, "deleted a replica") {
			n.simulation.monitor.tap.Removed(uint32(*entry.Shard), entry.Replica)
			n.recordLeader(*entry.Shard, false)
		}
		n.readReplicaLog(*entry.Shard, entry.Msg)
		n.simulation.nemesis.event(n, onLog, *entry.Shard, string(line))
		return
	}
	n.simulation.nemesis.logLine(n, string(line))
}

// readReplicaLog reads a message of the node's replica of a shard.
func (n *Node) readReplicaLog(shard int, message string) {
	switch message {
	case "entering leader state":
		n.leads[shard], n.simulation.elected[replica{shard, n}] = true, n.simulation.now()
		n.recordLeader(shard, true)
	case "entering follower state", "entering candidate state":
		n.leads[shard] = false
		n.recordLeader(shard, false)
	case "leads the shard":
		if old := n.simulation.leaders[shard]; old != nil && old != n {
			n.simulation.reach("another leader")
		}
		n.simulation.leaders[shard] = n
		n.simulation.logEvent("%s leads shard %d", n.Name, shard)
	}
}
