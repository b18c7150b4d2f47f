package cluster

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/traceviewer"
	"github.com/kvorum/kvorum/sim/internal/disk"
	"github.com/kvorum/kvorum/sim/internal/steps"
	"github.com/kvorum/kvorum/sim/internal/tap"
	"github.com/kvorum/kvorum/sim/internal/vm"
	"github.com/kvorum/kvorum/sim/schedule"
)

// join returns the value of the node's --join flag, normally the addresses of the nodes that create
// the cluster.
func (s *Supervisor) join(n *Node) string {
	var list []string
	for _, first := range s.topology.Founders() {
		if first == n || !n.JoinsOnlyItself {
			list = append(list, fmt.Sprintf("%s:%d", first.Name, PeerPort))
		}
	}
	return strings.Join(list, ",")
}

func (s *Supervisor) args(n *Node) []string {
	args := []string{
		"kvorum",
		"serve",
		"--data=/data",
		"--name=" + n.Name,
		"--join=" + s.join(n),
		fmt.Sprintf("--shards=%d", s.schedule.Shards),
		"--cluster=sim",
		fmt.Sprintf("--listen=0.0.0.0:%d", APIPort),
		fmt.Sprintf("--peer-listen=0.0.0.0:%d", PeerPort),
		fmt.Sprintf("--advertise-api=%s:%d", n.Name, APIPort),
		fmt.Sprintf("--advertise-peer=%s:%d", n.Name, PeerPort),
		fmt.Sprint("--memory-quota=", s.schedule.Quota(n.Name)),
		"--journal-bytes=262144",
		"--log-format=json",
		"--log-level=debug",
	}
	if s.schedule.IsSecured() {
		// The tap needs the TLS session keys to decrypt the traffic between nodes.
		args = append(args, "--log-peer-keys")
	} else {
		args = append(args, "--insecure")
	}
	zone := s.schedule.ZoneOf(n.Name)
	if args = append(args, s.schedule.Flags...); n == s.topology.Router {
		args, zone = s.routerArgs(n, args), s.schedule.ClientZone()
	}
	if zone != "" {
		args = append(args, "--zone="+zone)
	}
	if s.schedule.IsNonVoting(n.Name) {
		args = append(args, "--non-voting")
	}
	return args
}

// clusterSecret is the content of schedule.SecretFile.
const clusterSecret = "5ec2e7000000000000000000000000000000000000000000000000000000001d\n"

// Start starts the node's process.
func (s *Supervisor) Start(n *Node) {
	n.StartCount++
	n.Up, n.StopRequested, n.line, n.LastOutput = true, false, nil, ""
	clear(n.Leads)
	n.PauseCount, n.DisturbedUntil, n.diskHangsUntil, n.excused = 0, 0, 0, false
	n.Disk.Put(strings.TrimPrefix(schedule.SecretFile, "/"), []byte(clusterSecret))
	n.Host.Start()
	s.journal.record(traceviewer.Subject{State: traceviewer.Down, Node: n.Name}, false)
	s.Starts[n.Name] = append(s.Starts[n.Name], int64(s.timeline.Now()))
	for _, o := range s.Observers {
		o.Started(n)
	}
	c := vm.Config{
		Program: s.launcher.Programs.Node, Args: s.args(n), Disk: n.Disk, Host: n.Host, Clock: n.Clock,
		Random: s.schedule.Random("random/"+n.Name, n.StartCount),
		Output: func(_ int, b []byte) { s.readOutput(n, b) },
		Exited: func(code int, err error) { s.exited(n, code, err) },
		DiskDelay: func(kind disk.Kind, path string, bytes int) time.Duration {
			return s.rules.diskDelay(n, kind, path, bytes)
		},
	}
	if !s.schedule.Stock {
		c.Schedule, c.Scheduled = s.goroutines(n.Name, n.StartCount), s.goroutineHash
	}
	if s.events.watchesCalls(n) {
		c.Called = func(function string) { s.events.occurred(n, function, NoShard, "") }
	}
	n.VM = s.launcher.Start(c)
	s.rules.applyCPURules(n)
	s.journal.LogEvent("%s starts, process %d", n.Name, n.StartCount)
}

// tryHelp is the start of a line that follows the error message about a wrong flag.
const tryHelp = "Try '"

// handlerPanicked is what a node logs when net/http recovers from a panic.
const handlerPanicked = "the handler of a request panicked"

// readOutput splits the output of the node into lines.
func (s *Supervisor) readOutput(n *Node, b []byte) {
	n.line = append(n.line, b...)
	for {
		line, rest, found := bytes.Cut(n.line, []byte("\n"))
		if !found {
			return
		}
		n.line = rest
		if s.tap.Key(string(line)) {
			continue
		}
		s.journal.log(n.Name, string(line)+"\n")
		s.readLogLine(n, line)
	}
}

func (s *Supervisor) readLogLine(n *Node, line []byte) {
	var entry struct {
		Level, Msg string
		Shard      *int   // the shard of the replica that the line is about
		Replica    string // the replica's Raft id, if the line names it
	}
	if json.Unmarshal(line, &entry) != nil {
		if !n.panicked() && !bytes.HasPrefix(line, []byte(tryHelp)) {
			n.LastOutput = string(line) // after a panic, this stays the first line of the panic
		}
		s.events.occurred(n, OnLog, NoShard, string(line))
		return
	}
	if entry.Msg == handlerPanicked && !n.BeyondRaft {
		s.journal.Fail("exit", fmt.Sprintf("%s: %s", n.Name, line))
	}
	if entry.Msg == "created a cluster" {
		s.createdCluster(n)
	}
	if entry.Msg == "serving" && n.MustRefuse {
		s.journal.Fail("damaged record", fmt.Sprintf("%s serves although its node.json has a wrong bit", n.Name))
	}
	if entry.Msg == "entering follower state" && n.LacksJournal {
		s.journal.Fail("damaged journal",
			fmt.Sprintf("%s starts a replica in spite of its damage: %s", n.Name, n.Damage))
	}
	shard := NoShard
	if entry.Shard != nil {
		shard = *entry.Shard
	}
	s.events.signal(tap.Signal{Text: steps.LogSignal + entry.Msg, Shard: shard, From: n.Name})
	if entry.Shard != nil {
		if strings.HasPrefix(entry.Msg, "deleted a replica") {
			s.tap.Removed(wire.Shard(*entry.Shard), entry.Replica)
			s.journal.recordLeader(n, *entry.Shard, false)
		}
		s.readReplicaLog(n, *entry.Shard, entry.Msg)
		s.events.occurred(n, OnLog, *entry.Shard, string(line))
		return
	}
	s.events.occurred(n, OnLog, NoShard, string(line))
}

// readReplicaLog tracks leadership from a log message of the node's replica of a shard.
func (s *Supervisor) readReplicaLog(n *Node, shard int, message string) {
	switch message {
	case "entering leader state":
		n.Leads[shard], s.topology.Elected[Replica{Shard: shard, Node: n}] = true, s.timeline.Elapsed()
		s.journal.recordLeader(n, shard, true)
	case "entering follower state", "entering candidate state":
		n.Leads[shard] = false
		s.journal.recordLeader(n, shard, false)
	case "leads the shard":
		if old := s.topology.Leaders[shard]; old != nil && old != n {
			s.journal.Reach("another leader")
		}
		s.topology.Leaders[shard] = n
		s.journal.LogEvent("%s leads shard %d", n.Name, shard)
	}
}

// goroutines returns the random numbers for the order of goroutines.
func (s *Supervisor) goroutines(name string, startCount int) *rand.Rand {
	if s.schedule.GoroutineSeed == 0 {
		return s.schedule.Random("goroutines/"+name, startCount)
	}
	return rand.New(rand.NewPCG(s.schedule.GoroutineSeed, s.schedule.Random("goroutines/"+name, startCount).Uint64()))
}

// createdCluster implements the oracle "one cluster": it fails if a second cluster is created. A
// second cluster is allowed as long as no shard has had a leader, because the first cluster may
// have been lost together with the disk of the node that created it.
func (s *Supervisor) createdCluster(by *Node) {
	if s.createdClusters++; s.createdClusters > 1 && len(s.topology.Leaders) > 0 {
		s.journal.Fail("one cluster", fmt.Sprintf("%s has created a second cluster", by.Name))
	}
}

// routerArgs turns the arguments of 'kvorum serve' into those of 'kvorum router'.
func (s *Supervisor) routerArgs(n *Node, ofNode []string) []string {
	shared := strings.Fields("cluster listen log-format log-level log-peer-keys insecure secret-file request-timeout " +
		"leader-wait read-attempt max-requests max-value-bytes")
	return append([]string{"kvorum", "router", fmt.Sprint("--seeds=", s.join(n))},
		slices.DeleteFunc(ofNode, func(arg string) bool {
			name, _, _ := strings.Cut(strings.TrimPrefix(arg, "--"), "=")
			return !slices.Contains(shared, name)
		})...)
}
