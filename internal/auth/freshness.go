package auth

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

const (
	// confirmInterval is how often a server confirms that its copy of the tokens includes all
	// revocations.
	confirmInterval = 5 * time.Second
	// confirmRetry is the pause after a failed confirmation.
	confirmRetry = time.Second
	// confirmTimeout bounds one attempt.
	confirmTimeout = 3 * time.Second
	// maxUnconfirmed is how long a server keeps accepting tokens after its last confirmation, if
	// Config.StrictRevocation is set.
	maxUnconfirmed = time.Minute
)

// unconfirmedError returns the error for a server whose copy of the tokens is too old to be
// trusted. It is also used to cancel streams. It is "not ready" rather than "unauthorized", because
// the token may still be valid.
func unconfirmedError() error {
	return wire.Errorf(wire.CodeNotReady,
		"this node cannot reach the leader of shard 0, so it refuses tokens (--strict-revocation): ask another node")
}

// freshness keeps the local copy of the tokens up to date, and decides whether that copy is recent
// enough to be used. The router updates the copy automatically, but possibly from a replica that is
// cut off from the rest of shard 0, so the copy must be confirmed.
type freshness struct {
	store  Store
	strict bool
	log    *slog.Logger
	// confirmed is when a linearizable read last showed that the copy is the newest; nil: never.
	confirmed atomic.Pointer[time.Time]
	// compared is true once the other nodes have been asked for their copies. Until then, the
	// server may have only an old copy that it loaded from disk.
	compared atomic.Bool
	// inMinority is true if neither shard 0 nor a majority of the nodes answered at the last
	// attempt.
	inMinority atomic.Bool
}

// check returns an error if the tokens may not be used now.
func (f *freshness) check() error {
	confirmed := f.confirmed.Load()
	switch {
	case f.strict && (confirmed == nil || time.Since(*confirmed) > maxUnconfirmed):
		return unconfirmedError()
	case confirmed == nil && !f.compared.Load():
		return wire.Errorf(wire.CodeNotReady,
			"this node has just started, and has not asked the others yet which tokens were revoked")
	}
	return nil
}

func (f *freshness) confirmLoop(ctx context.Context) {
	for ctx.Err() == nil {
		// after a failure, retry early if the table changes: shard 0 may have a leader again
		changed, pause := f.store.Changed(), confirmRetry
		if f.confirm(ctx) {
			changed, pause = nil, confirmInterval
		} else if _, version := f.store.Tokens(); version > 0 {
			f.inMinority.Store(!f.store.Compare(ctx))
			f.compared.Store(true)
		}
		select {
		case <-changed:
		case <-time.After(pause):
		case <-ctx.Done():
		}
	}
}

func (f *freshness) confirm(ctx context.Context) bool {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	if err := f.store.Confirm(ctx); err != nil {
		f.log.Debug("could not confirm with shard 0 whether tokens were revoked", "error", err)
		return false
	}
	f.confirmed.Store(&began)
	f.inMinority.Store(false)
	return true
}
