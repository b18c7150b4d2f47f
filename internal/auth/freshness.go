package auth

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

const (
	// confirmInterval is how often a server makes sure that it knows all revoked tokens.
	confirmInterval = 5 * time.Second
	// confirmRetry is the pause after that has failed.
	confirmRetry = time.Second
	// confirmTimeout bounds one attempt.
	confirmTimeout = 3 * time.Second
	// maxUnconfirmed is how long one that can't do so accepts tokens under Config.StrictRevocation.
	maxUnconfirmed = time.Minute
)

// unconfirmedError also ends streams, whose token may still be valid.
func unconfirmedError() error {
	return wire.Errorf(wire.CodeNotReady, "this node does not reach the leader of shard 0, so it refuses tokens (--strict-revocation): ask another node")
}

// freshness keeps the local copy of the tokens up to date, and says whether they may be
// used. The copy comes by itself, but perhaps from a replica that is cut off from the others.
type freshness struct {
	store  Store
	strict bool
	log    *slog.Logger
	// confirmed is when a linearizable read last showed that the copy is the newest; nil: never.
	confirmed atomic.Pointer[time.Time]
	// compared: the other nodes were asked for their copies. The one from the disk may be old.
	compared atomic.Bool
	// inMinority: at the last attempt neither shard 0 nor most nodes answered.
	inMinority atomic.Bool
}

// check returns an error if the tokens may not be used now.
func (f *freshness) check() error {
	confirmed := f.confirmed.Load()
	switch {
	case f.strict && (confirmed == nil || time.Since(*confirmed) > maxUnconfirmed):
		return unconfirmedError()
	case confirmed == nil && !f.compared.Load():
		return wire.Errorf(wire.CodeNotReady, "this node has just started, and has not asked the others yet which tokens were revoked")
	}
	return nil
}

func (f *freshness) confirmLoop(ctx context.Context) {
	for ctx.Err() == nil {
		changed, pause := f.store.Changed(), confirmRetry // a change often means that shard 0 has a leader again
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
		f.log.Debug("it is not known whether tokens were revoked", "error", err)
		return false
	}
	f.confirmed.Store(&began)
	f.inMinority.Store(false)
	return true
}
