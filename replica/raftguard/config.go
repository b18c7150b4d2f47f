package raftguard

import (
	"context"
	"io"
	"log/slog"
	"net"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/replica/raftstore"
)

// StateMachine is raft's state machine, extended by the methods that the guards need.
type StateMachine interface {
	raft.BatchingFSM
	// AppliedIndex returns the index of the last entry whose effect readers can see. Raft's own
	// applied index can be higher.
	AppliedIndex() uint64
	// Restores returns how many snapshots were restored, and whether one is being restored now.
	Restores() (count uint64, isRunning bool)
	// CheckSnapshot reads a snapshot that claims to end at lastIndex, and returns an error if
	// restoring it would fail.
	CheckSnapshot(content io.Reader, lastIndex uint64) error
}

// Config configures the raft instances of one replica. Replica ids also serve as raft's server
// addresses.
type Config struct {
	Raft    raft.Config
	FSM     StateMachine
	Members []raft.Server // the initial members, which are written into an empty log
	Joins   bool          // the shard already exists, so the members come from its leader instead
	// HasFirstState is true if FSM starts with data from a split that is not in any snapshot yet.
	// See raftstore.FirstState.
	HasFirstState bool

	DataDir          string // for error messages
	Stores           *raftstore.Store
	Log              raft.LogStore // Stores.Log, or a wrapper of it
	Disk             *raftstore.Disk
	DiskStallTimeout time.Duration

	Dial func(ctx context.Context, id string) (net.Conn, error)
	// Refuse is called for incoming messages before raft sees them. It returns true if it has
	// answered the message itself, which then does not reach raft.
	Refuse      func(raft.RPC) bool
	RPCTimeout  time.Duration // how long a message and its reply may make no progress
	RetryWindow time.Duration // an election message is retried if it fails within this time
	// MaxMessageBytes limits the size of incoming messages, except for the content of snapshots,
	// which is streamed to disk.
	MaxMessageBytes int64
	// MessagesInFlight is how many replication messages to a member may be unanswered now.
	MessagesInFlight func(id string) int
	// LogBytesForCopies is how much log a leader may keep now for a member that it has sent a
	// snapshot.
	LogBytesForCopies func() uint64

	Fail                   func(error) // is called with errors after which the node must stop
	Logger                 *slog.Logger
	LateSnapshots, Repairs interface{ Inc() }
}

// NewLogger returns a logger for raft that writes to log. It lowers the level of each message by
// one step, because raft warns about events that are routine in any cluster.
func NewLogger(log *slog.Logger) hclog.Logger {
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Name: "raft", Output: io.Discard, Level: hclog.Off})
	l.RegisterSink(raftSink{log})
	return l
}

type raftSink struct{ log *slog.Logger }

// Accept implements hclog.SinkAdapter.
func (s raftSink) Accept(name string, level hclog.Level, message string, args ...any) {
	to := slog.LevelDebug
	switch {
	case message == "found temporary snapshot": // harmless: this is the snapshot that is being written
	case level >= hclog.Error:
		to = slog.LevelWarn
	case level >= hclog.Warn:
		to = slog.LevelInfo
	}
	if s.log.Enabled(context.Background(), to) {
		s.log.Log(context.Background(), to, message, append([]any{"part", name}, args...)...)
	}
}
