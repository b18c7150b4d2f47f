package controller

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/replica/raftguard"
	"github.com/kvorum/kvorum/replica/raftstore"
)

// env is the configuration and the resources that all components of a replica use. It does not
// change once the replica is open.
type env struct {
	cfg       Config
	fromSplit bool // see Controller.FromSplit
	shardText string
	started   time.Time
	ctx       context.Context // ends when Close begins
	life      *lifecycle
	log       *slog.Logger
	metrics   *metrics
	disk      *raftstore.Disk
	stores    *raftstore.Store
	guard     *raftguard.Handle
}

// canStoreEntries reports whether the disk is neither full nor stalled.
func (e *env) canStoreEntries() bool { return e.disk.State() == raftstore.DiskOK }

// lifecycle tracks the state of a replica from its start to its shutdown.
type lifecycle struct {
	log *slog.Logger
	// caughtUp is set once the replica has applied everything that was committed at some moment
	// after its start. It is never cleared.
	caughtUp atomic.Bool
	draining atomic.Bool    // the replica reports that it is not ready, but still serves requests
	closing  atomic.Bool    // writes are refused
	tasks    sync.WaitGroup // the goroutines that Close waits for
	failure  atomic.Pointer[error]
	fatal    chan error
}

// fail records the first fatal error. From then on the replica answers no more requests, and the
// receiver of Controller.Fatal stops the node.
func (l *lifecycle) fail(err error) {
	if l.failure.CompareAndSwap(nil, &err) {
		l.log.Error("this node cannot continue", "error", err)
		l.fatal <- err
	}
}

func (l *lifecycle) failed() error {
	if err := l.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// Error is the error type of the controller's operations.
type Error = wire.Error

func newError(code wire.Code, detail string) *Error { return &Error{Code: code, Detail: detail} }

var errClosing = errors.New("the node is closing")
