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

// StateMachine is raft's state machine, with what the guards need to know of it.
type StateMachine interface {
	raft.BatchingFSM
	// AppliedIndex is the last entry that readers see. Raft's own applied index runs ahead of it.
	AppliedIndex() uint64
	// Restores returns how many snapshots were restored, and whether one is being restored now.
	Restores() (count uint64, isRunning bool)
	// CheckSnapshot returns an error if a snapshot up to lastIndex could not be restored.
	CheckSnapshot(content io.Reader, lastIndex uint64) error
}

// Config describes the raft instances of one replica. Raft's addresses are replica ids.
type Config struct {
	Raft    raft.Config
	FSM     StateMachine
	Members []raft.Server // the initial ones, which are written into an empty log
	Joins   bool          // the shard exists, and its leader sends the members
	// HasFirstState: FSM starts with data that is in no snapshot yet. See raftstore.FirstState.
	HasFirstState bool

	DataDir          string // for error messages
	Stores           *raftstore.Store
	Log              raft.LogStore // Stores.Log, or a wrapper of it
	Disk             *raftstore.Disk
	DiskStallTimeout time.Duration

	Dial func(ctx context.Context, id string) (net.Conn, error)
	// Refuse may answer an incoming message itself. It reports whether it has.
	Refuse          func(raft.RPC) bool
	RPCTimeout      time.Duration
	RetryWindow     time.Duration // a message of an election is repeated if it fails within this time
	MaxMessageBytes int64         // snapshots may be longer, as they go to the disk
	// MessagesInFlight is how many replication messages to a member may be unanswered now.
	MessagesInFlight func(id string) int

	Fail                   func(error) // gets errors after which the node must end
	Logger                 *slog.Logger
	LateSnapshots, Repairs interface{ Inc() }
}

// NewLogger writes raft's log to ours, one level lower: raft warns of what happens in every
// cluster every day.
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
	case message == "found temporary snapshot": // the one that is being written
	case level >= hclog.Error:
		to = slog.LevelWarn
	case level >= hclog.Warn:
		to = slog.LevelInfo
	}
	if s.log.Enabled(context.Background(), to) {
		s.log.Log(context.Background(), to, message, append([]any{"part", name}, args...)...)
	}
}
