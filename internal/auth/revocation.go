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

// revokeLoop ends the streams of revoked tokens, as soon as the store says so. If the node is cut
// off, it ends all streams when it accepts no tokens any more.
func (a *Authorizer) revokeLoop(ctx context.Context) {
	for ctx.Err() == nil {
		changed := a.store.Changed() // before callers: a change in between is not missed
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

// streams are the requests that go on for as long as their token is valid.
type streams struct {
	mu   sync.Mutex
	open list.List // of stream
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

// endExcept ends the streams of all tokens but those of the valid callers.
func (s *streams) endExcept(valid map[string]*Caller, reason error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for e := s.open.Front(); e != nil; e = e.Next() {
		if open := e.Value.(stream); valid[open.tokenID] == nil {
			open.end(reason)
		}
	}
}
