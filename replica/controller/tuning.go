package controller

import (
	"errors"
	"fmt"
	"time"

	"github.com/kvorum/kvorum/replica/internal/journal"
)

// Tuning holds all tuning parameters of Raft and of the controller. The struct tags define the
// name, default and help text of the corresponding flags of `kvorum serve`. DefaultTuning returns
// the same defaults for programs that parse no flags; a test checks that the two agree.
type Tuning struct {
	HeartbeatTimeout   time.Duration `name:"heartbeat-timeout" default:"1s" group:"raft" help:"A follower without a leader for this long starts an election."`
	ElectionTimeout    time.Duration `name:"election-timeout" default:"1s" group:"raft" help:"A candidate that does not win within this time tries again."`
	LeaderLeaseTimeout time.Duration `name:"leader-lease-timeout" default:"1s" group:"raft" help:"A leader that reaches no majority for this long steps down."`
	CommitTimeout      time.Duration `name:"commit-timeout" default:"100ms" hidden:"" help:"How soon an idle leader tells followers the newest commit index. Linearizable reads at a follower do not wait for it."`
	RPCTimeout         time.Duration `name:"rpc-timeout" default:"5s" hidden:"" help:"A Raft message is sent again if it makes no progress for this long."`
	MaxAppendEntries   int           `name:"max-append-entries" default:"0" hidden:"" help:"Log entries in one Raft message, 1-1024. 0: 4 to 64, depending on the available memory."`

	SnapshotInterval  time.Duration `name:"snapshot-interval" default:"30s" hidden:"" help:"How often to check whether a snapshot is due (the actual interval is random, between one and two times this value)."`
	SnapshotThreshold uint64        `name:"snapshot-threshold" default:"8192" hidden:"" help:"A snapshot is due after this many new log entries. A large shard multiplies this value by its data size in units of 256 MiB, rounded down."`
	SnapshotBytes     uint64        `name:"snapshot-bytes" default:"134217728" hidden:"" help:"A snapshot is due after this many new log bytes at the latest, and earlier if they exceed the size of the data. When writes pause, half as many are enough. A large shard multiplies this value by its data size in units of 256 MiB, rounded down."`
	LogLeastBytes     uint64        `name:"log-least-bytes" default:"16777216" hidden:"" help:"The log may always grow to this size, however small the data is."`
	SnapshotRetain    int           `name:"snapshot-retain" default:"2" hidden:"" help:"Snapshots to keep."`
	TrailingLogs      uint64        `name:"trailing-logs" default:"10240" hidden:"" help:"Log entries to keep after a snapshot, so that a follower that fell a little behind needs no snapshot."`
	TrailingBytes     uint64        `name:"trailing-bytes" default:"67108864" hidden:"" help:"Maximum size in bytes of the entries that trailing-logs keeps. They are also limited to half the size of the data."`
	LogCacheBytes     uint64        `name:"log-cache-bytes" default:"0" hidden:"" help:"Memory for the newest log entries on their way to followers. The replicas of a node share it. 0: up to 16 MiB, depending on the available memory."`

	BatchOperations int           `name:"batch-operations" default:"512" hidden:"" help:"Operations in one log entry."`
	BatchBytes      int           `name:"batch-bytes" default:"262144" hidden:"" help:"Bytes of operations in one log entry (a larger single operation goes alone)."`
	QueueOperations int           `name:"queue-operations" default:"16384" hidden:"" help:"Writes waiting to be proposed; more are refused with 429."`
	QueueBytes      int           `name:"queue-bytes" default:"67108864" hidden:"" help:"Bytes of writes waiting to be proposed; more are refused with 429."`
	ProposalTimeout time.Duration `name:"proposal-timeout" default:"10s" hidden:"" help:"A proposed entry that is not applied by then is reported as unknown."`

	ConfirmTimeout time.Duration `name:"confirm-timeout" default:"1s" hidden:"" help:"How long a ReadIndex round waits for a majority of voters."`

	WatchHistoryBytes uint64 `name:"watch-history-bytes" default:"8388608" hidden:"" help:"Memory of each replica for the latest changes, so that a watch can resume after a lost connection."`

	DiskStallTimeout  time.Duration `name:"disk-stall-timeout" default:"2s" hidden:"" help:"Time limit for a log write. After half of this time a leader hands over leadership. After the full time the node sends no Raft messages until the write ends."`
	DiskProbeInterval time.Duration `name:"disk-probe-interval" default:"500ms" hidden:"" help:"How often a full disk is tried again."`
	DiskReserveBytes  int64         `name:"disk-reserve-bytes" default:"4194304" hidden:"" help:"Disk space that is reserved in a file and freed when the disk is full, so that votes and terms can still be stored."`
	JournalBytes      uint64        `name:"journal-bytes" default:"67108864" hidden:"" help:"Size of a new journal, which has the newest log entries of all replicas of the node."`
}

// DefaultTuning returns the defaults of the flags.
func DefaultTuning() Tuning {
	return Tuning{
		HeartbeatTimeout:   time.Second,
		ElectionTimeout:    time.Second,
		LeaderLeaseTimeout: time.Second,
		CommitTimeout:      100 * time.Millisecond,
		RPCTimeout:         5 * time.Second,
		SnapshotInterval:   30 * time.Second,
		SnapshotThreshold:  8192,
		SnapshotBytes:      128 << 20,
		LogLeastBytes:      16 << 20,
		SnapshotRetain:     2,
		TrailingLogs:       10240,
		TrailingBytes:      64 << 20,
		BatchOperations:    512,
		BatchBytes:         256 << 10,
		QueueOperations:    16384,
		QueueBytes:         64 << 20,
		ProposalTimeout:    10 * time.Second,
		ConfirmTimeout:     time.Second,
		WatchHistoryBytes:  8 << 20,
		DiskStallTimeout:   2 * time.Second,
		DiskProbeInterval:  500 * time.Millisecond,
		DiskReserveBytes:   4 << 20,
		JournalBytes:       64 << 20,
	}
}

// WithMemory fills in the settings whose defaults depend on the available memory, if they are 0.
// bytes is the total memory for log entries in transit, including all copies: entries in flight,
// messages to followers, and the log cache.
func (t Tuning) WithMemory(bytes uint64) Tuning {
	if t.LogCacheBytes == 0 {
		t.LogCacheBytes = min(bytes/4, 16<<20)
	}
	if t.MaxAppendEntries == 0 {
		// Raft reads this many entries into memory for each message, and one entry can be larger
		// than a megabyte.
		t.MaxAppendEntries = int(max(4, min(bytes>>22, 64)))
	}
	return t
}

// Validate checks all settings, and returns one error that lists every problem.
func (t Tuning) Validate() error {
	var errs []error
	refuse := func(bad bool, format string, a ...any) {
		if bad {
			errs = append(errs, fmt.Errorf(format, a...))
		}
	}
	refuse(t.HeartbeatTimeout < 5*time.Millisecond, "heartbeat-timeout %v is below 5ms", t.HeartbeatTimeout)
	refuse(t.ElectionTimeout < t.HeartbeatTimeout, "election-timeout %v is below heartbeat-timeout %v",
		t.ElectionTimeout, t.HeartbeatTimeout)
	refuse(t.LeaderLeaseTimeout < 5*time.Millisecond || t.LeaderLeaseTimeout > t.HeartbeatTimeout,
		"leader-lease-timeout %v is not between 5ms and heartbeat-timeout %v", t.LeaderLeaseTimeout, t.HeartbeatTimeout)
	refuse(t.CommitTimeout < time.Millisecond, "commit-timeout %v is below 1ms", t.CommitTimeout)
	refuse(t.RPCTimeout <= 0, "rpc-timeout %v is not positive", t.RPCTimeout)
	refuse(t.MaxAppendEntries < 0 ||
		t.MaxAppendEntries > 1024, "max-append-entries %d is not between 0 and 1024", t.MaxAppendEntries)
	refuse(t.SnapshotInterval < 5*time.Millisecond, "snapshot-interval %v is below 5ms", t.SnapshotInterval)
	refuse(t.SnapshotThreshold < 1, "snapshot-threshold is 0")
	refuse(t.SnapshotBytes < 1<<16, "snapshot-bytes %d is below 65536", t.SnapshotBytes)
	refuse(t.SnapshotRetain < 1, "snapshot-retain %d is below 1", t.SnapshotRetain)
	refuse(t.TrailingLogs < 1, "trailing-logs is 0: a follower could never catch up without a snapshot")
	refuse(t.BatchOperations < 1 || t.BatchBytes < 1, "batch-operations and batch-bytes must be at least 1")
	refuse(t.QueueOperations < 1 || t.QueueBytes < 1, "queue-operations and queue-bytes must be at least 1")
	refuse(t.ProposalTimeout <= 0 || t.ConfirmTimeout <= 0, "proposal-timeout and confirm-timeout must be positive")
	refuse(t.DiskStallTimeout <= 0 || t.DiskProbeInterval <= 0 || t.DiskReserveBytes < 0,
		"disk-stall-timeout and disk-probe-interval must be positive, disk-reserve-bytes not negative")
	refuse(t.JournalBytes < journal.MinBytes ||
		t.JournalBytes > journal.MaxBytes, "journal-bytes %d is not between 64KiB and 4GiB", t.JournalBytes)
	return errors.Join(errs...)
}
