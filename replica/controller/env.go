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

// env is the configuration and the resources that all components of a replica use. It has no
// methods, and does not change once the replica is open.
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

// lifecycle is where a replica is between its start and its end.
type lifecycle struct {
	log *slog.Logger
	// since the start it has once applied everything that was committed at some later moment
	caughtUp atomic.Bool
	draining atomic.Bool    // not ready any more, still serving
	closing  atomic.Bool    // writes are refused
	tasks    sync.WaitGroup // the goroutines that Close waits for
	failure  atomic.Pointer[error]
	fatal    chan error
}

// fail stores the first fatal error. The node answers no more requests from then on, and its owner
// ends it.
func (l *lifecycle) fail(err error) {
	if l.failure.CompareAndSwap(nil, &err) {
		l.log.Error("this node can't go on", "error", err)
		l.fatal <- err
	}
}

func (l *lifecycle) failed() error {
	if err := l.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// Error is how an operation fails.
type Error = wire.Error

func newError(code wire.Code, detail string) *Error { return &Error{Code: code, Detail: detail} }

var errClosing = errors.New("the node is closing")
