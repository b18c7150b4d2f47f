package cluster

import (
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/nodedisk"
	"github.com/kvorum/kvorum/sim/internal/disk"
	"github.com/kvorum/kvorum/sim/internal/timeline"
	"github.com/kvorum/kvorum/sim/internal/vm"
	"github.com/kvorum/kvorum/sim/internal/vnet"
)

// refusesDisk reports whether a node with a damaged or foreign disk has ended as it should. It may
// find the damage just when it is asked to stop.
func (n *Node) refusesDisk(code int) bool {
	return code == 1 && n.LastOutput != "" && (n.Swapped || n.Damage != "" && n.Damage != DamageWiped)
}

// Node is one host of the cluster, with replicas of several shards. Its program can stop and
// start again; its disk and its clock stay.
type Node struct {
	Name       string
	Endpoint   string // URL of its API
	Host       *vnet.Host
	Disk       *disk.Disk
	Clock      *vm.Clock
	rate       float64     // speed of the clock without faults
	VM         *vm.Machine // the running or the last program; nil before the first start
	StartCount int
	Up         bool
	IsOn       bool // the host was switched on for the first time
	// the shards that it leads according to its log; it may not have committed anything yet
	Leads         map[int]bool
	Broken        bool // until the end of the run; the checks ignore the node
	StopRequested bool // it was asked to stop, so it may exit
	line          []byte
	LastOutput    string // last line of the running program that is not in the format of the log

	DownCount   int           // number of faults that keep the node down
	PauseCount  int           // number of faults that pause the program
	FreezeCount int           // number of faults that stop its clock
	FrozenAt    timeline.Time // when its clock stopped

	clockPeriods []clockPeriod // since the start of the run
	RefuseCount  int           // number of faults that make it refuse connections
	// Until this time, a failed access to the disk is a valid reason for the program to exit or to
	// stop late.
	DisturbedUntil timeline.Time
	// Until this time, accesses to the disk hang. This may be after the end of the fault.
	diskHangsUntil timeline.Time
	excused        bool   // it was asked to stop during a fault, so it may stop late
	Swapped        bool   // it has another node's disk
	Damage         string // kind of damage on its disk that the node must detect; "": none
	MustRefuse     bool   // the damage is such that the program must not even start to serve
	LacksJournal   bool   // its journal is damaged or gone, so no replica may start
	OutsideCore    bool   // it is broken only until the core has recovered
	Lost           bool   // it has died for good, and the cluster must replace it
	MayBeRemoved   bool   // an administrator has begun to remove it from the cluster
	BeyondRaft     bool   // its disk has damage that Raft does not tolerate

	JoinsOnlyItself bool // its --join names no other node
}

// HasLostDisk reports whether the data on the node's disk can no longer be relied on.
func (n *Node) HasLostDisk() bool { return n.Broken || n.Damage != "" || n.BeyondRaft }

const (
	APIPort  = 8080
	PeerPort = 7080
	sigTERM  = 15
)

// panicked reports whether the program ended with a panic or a fatal error.
func (n *Node) panicked() bool {
	return strings.HasPrefix(n.LastOutput, goPanic) || strings.HasPrefix(n.LastOutput, goFatal)
}

// How the last message of a Go program begins if it ends with an error.
const (
	goPanic = "panic: "
	goFatal = "fatal error: "
)

// Preferred counts the unfair choices of the goroutine scheduler since the last start.
func (n *Node) Preferred() uint64 {
	if n.VM == nil {
		return 0
	}
	return n.VM.Preferred()
}

// clockPeriod is a time in which a wall clock neither jumps nor changes its rate.
type clockPeriod struct {
	since timeline.Time
	ahead time.Duration // of the correct time, at since
	rate  float64
}

func (p clockPeriod) aheadAt(at timeline.Time) time.Duration {
	return p.ahead + time.Duration(float64(at.Sub(p.since))*(p.rate-1))
}

// NoteClock must be called after each jump of the node's clock, and each change of its rate.
func (n *Node) NoteClock(now timeline.Time) {
	n.clockPeriods = append(n.clockPeriods, clockPeriod{now, n.Clock.Ahead(now), n.Clock.Rate()})
}

// clockMargin widens a span of time, because a running VM is ahead of the timeline.
const clockMargin = 500 * time.Millisecond

// DataDir is the directory with all data of a node.
const DataDir = "data"

// JournalPath is the file with the newest log entries of all replicas of a node.
const JournalPath = DataDir + "/" + nodedisk.JournalName

// DamageWiped is the kind of damage of an empty disk.
const DamageWiped = "wiped"

// IsDamaged reports whether the disk has damage that the node must detect by itself.
func (n *Node) IsDamaged() bool { return n.HasLostDisk() || n.Swapped }
