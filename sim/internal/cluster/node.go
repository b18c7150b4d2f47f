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

// refusesDisk reports whether the node has exited as it should with a damaged disk or another
// node's disk: with code 1 and a message. This can also happen while the node is being asked to
// stop.
func (n *Node) refusesDisk(code int) bool {
	return code == 1 && n.LastOutput != "" && (n.Swapped || (n.Damage != "" && n.Damage != DamageWiped))
}

// Node is one host of the cluster, with replicas of several shards. Its process can stop and start
// again, while its disk and its clock persist.
type Node struct {
	Name       string
	Endpoint   string // URL of its API
	Host       *vnet.Host
	Disk       *disk.Disk
	Clock      *vm.Clock
	rate       float64     // speed of the clock without faults
	VM         *vm.Machine // the current or the most recent process; nil before the first start
	StartCount int
	Up         bool
	IsOn       bool // the host has been switched on; it stays set while the node is down
	// Leads holds the shards that the node leads according to its log output. The node may not have
	// committed anything in them yet.
	Leads         map[int]bool
	Broken        bool // the node is out of service, and the checks ignore it
	StopRequested bool // it was asked to stop, so it may exit
	line          []byte
	LastOutput    string // the process's latest line of output that is not a JSON log line

	DownCount   int           // number of faults that keep the node down
	PauseCount  int           // number of faults that pause the process
	FreezeCount int           // number of faults that stop its clock
	FrozenAt    timeline.Time // when its clock stopped

	clockPeriods []clockPeriod // since the start of the run
	RefuseCount  int           // number of faults that make it refuse connections
	// DisturbedUntil is the time until which a failed disk access is a valid reason for the process
	// to exit or to stop late.
	DisturbedUntil timeline.Time
	// Until this time, accesses to the disk hang. This may be after the end of the fault.
	diskHangsUntil timeline.Time
	excused        bool   // it was asked to stop during a fault, so it may stop late
	Swapped        bool   // it has another node's disk
	Damage         string // kind of damage on its disk that the node must detect; "": none
	MustRefuse     bool   // the damage is such that the node must not even start to serve
	LacksJournal   bool   // its journal is damaged or gone, so no replica may start
	OutsideCore    bool   // it is broken only until the healthy majority has recovered
	Lost           bool   // it has died permanently, and the cluster must replace it
	MayBeRemoved   bool   // an administrator has begun to remove it from the cluster
	BeyondRaft     bool   // its disk has damage that Raft does not tolerate

	diskReaders map[int]*nodedisk.Reader // by shard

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

// These are the prefixes of the message that Go prints when a process panics or has a fatal error.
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

// clockPeriod is a period in which a wall clock neither jumps nor changes its rate.
type clockPeriod struct {
	since timeline.Time
	ahead time.Duration // how far the clock is ahead of the correct time when the period begins
	rate  float64
}

func (p clockPeriod) aheadAt(at timeline.Time) time.Duration {
	return p.ahead + time.Duration(float64(at.Sub(p.since))*(p.rate-1))
}

// NoteClock must be called after each jump of the node's clock, and each change of its rate.
func (n *Node) NoteClock(now timeline.Time) {
	n.clockPeriods = append(n.clockPeriods, clockPeriod{now, n.Clock.Ahead(now), n.Clock.Rate()})
}

// clockMargin is added to both ends of a time span when clock errors are looked up, because the
// time of a running VM can be ahead of the timeline.
const clockMargin = 500 * time.Millisecond

// DataDir is the directory with all data of a node.
const DataDir = "data"

// JournalPath is the file with the newest log entries of all replicas of a node.
const JournalPath = DataDir + "/" + nodedisk.JournalName

// DamageWiped is the value of Node.Damage for a disk that was wiped.
const DamageWiped = "wiped"

// IsDamaged reports whether the node's disk is damaged, lost, or belongs to another node.
func (n *Node) IsDamaged() bool { return n.HasLostDisk() || n.Swapped }
