package auth

import (
	"container/list"
	"context"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

func revokedError() error {
	return wire.Errorf(wire.CodeUnauthorized, "the token was revoked, or its cookie has expired")
}

// WhileValid returns a context for a stream, such as a watch. It ends when the caller's token is
// revoked or its cookie expires, with a *wire.Error as its cause. Call end to release it.
func (a *Authorizer) WhileValid(ctx context.Context) (_ context.Context, end func()) {
	who := a.Caller(ctx)
	ctx, end = a.streams.add(ctx, who.id)
	if who.expires.IsZero() {
		return ctx, end
	}
	remove := end
	ctx, cancel := context.WithDeadlineCause(ctx, who.expires, revokedError())
	return ctx, func() {
		cancel()
		remove()
	}
}

// revokeLoop cancels the streams of a token as soon as the store shows that the token was revoked.
// If the node stops accepting stored tokens because it is cut off, revokeLoop cancels the streams
// of all of them.
func (a *Authorizer) revokeLoop(ctx context.Context) {
	for ctx.Err() == nil {
		changed := a.store.Changed() // get the channel before reading the tokens, so that no change is missed
		a.streams.endExcept(a.callers(), revokedError())
		if a.freshness.check() != nil {
			a.streams.endExcept(nil, unconfirmedError())
		}
		select {
		case <-changed:
		case <-time.After(confirmInterval):
		case <-ctx.Done():
		}
	}
}

// streams tracks the long-running requests that must be canceled when their token is revoked.
type streams struct {
	mu   sync.Mutex
	open list.List // its elements have the type stream
}

type stream struct {
	tokenID string
	end     context.CancelCauseFunc
}

func (s *streams) add(ctx context.Context, tokenID string) (_ context.Context, remove func()) {
	if tokenID == "" {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	element := s.open.PushBack(stream{tokenID, cancel})
	return ctx, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.open.Remove(element)
		cancel(nil)
	}
}

// endExcept cancels every stream whose token ID is not in valid.
func (s *streams) endExcept(valid map[string]*Caller, reason error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for e := s.open.Front(); e != nil; e = e.Next() {
		if open := e.Value.(stream); valid[open.tokenID] == nil {
			open.end(reason)
		}
	}
}
