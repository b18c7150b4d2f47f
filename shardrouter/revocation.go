package shardrouter

import (
	"context"
	"sync"

	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/wire"
)

// authentication is the state of a router that asks clients for tokens.
type authentication struct {
	anonymous   caller
	adminHashes []string // of Access.AdminTokens
	cookies     access.CookieSigner
	freshness   tokenFreshness
	mu          sync.Mutex
	// streams are the requests that go on for as long as their token is valid, by its id.
	streams map[string]map[*stream]struct{}
}

func (a *authentication) init(rules Access) {
	a.anonymous = caller{rights: rules.Anonymous}
	for _, token := range rules.AdminTokens {
		a.adminHashes = append(a.adminHashes, access.HashToken(token))
	}
	a.cookies = access.NewCookieSigner(rules.AdminTokens)
	a.streams = map[string]map[*stream]struct{}{}
}

// stream is a request that goes on until its client disconnects, such as a watch.
type stream struct{ end context.CancelCauseFunc }

// whileValid returns a context that ends when the token of the caller is revoked, or its cookie
// expires. The function must be called at the end.
func (a *authentication) whileValid(ctx context.Context) (context.Context, func()) {
	ctx, end := a.untilRevoked(ctx)
	who := callerOf(ctx)
	if who == nil || who.expires.IsZero() {
		return ctx, end
	}
	ctx, cancel := context.WithDeadlineCause(ctx, who.expires, errRevoked)
	return ctx, func() {
		cancel()
		end()
	}
}

func (a *authentication) untilRevoked(ctx context.Context) (context.Context, func()) {
	who := callerOf(ctx)
	if who == nil || who.id == "" {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	s := &stream{cancel}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.streams[who.id] == nil {
		a.streams[who.id] = map[*stream]struct{}{}
	}
	a.streams[who.id][s] = struct{}{}
	return ctx, func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		delete(a.streams[who.id], s)
		if len(a.streams[who.id]) == 0 {
			delete(a.streams, who.id)
		}
		cancel(nil)
	}
}

// isRevoked returns an error if the token of the caller was revoked since the request began: its
// body may have taken long.
func (r *Router) isRevoked(ctx context.Context) error {
	if who := callerOf(ctx); who != nil && who.id != "" && r.routing().callers[who.id] == nil {
		return errRevoked
	}
	return nil
}

// errRevoked ends streams.
var errRevoked = wire.Errorf(wire.CodeUnauthorized, "the token was revoked, or its cookie has expired")

// endedByToken returns why a context of whileValid was ended, or nil.
func endedByToken(ctx context.Context) *wire.Error {
	if cause := context.Cause(ctx); cause == error(errRevoked) || cause == error(errUnconfirmed) {
		return wire.AsError(cause)
	}
	return nil
}

// endStreams ends the streams of all tokens but those of the valid callers.
func (a *authentication) endStreams(valid map[string]*caller, reason error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for id, streams := range a.streams {
		if valid[id] != nil {
			continue
		}
		for s := range streams {
			s.end(reason)
		}
	}
}

// keepRevoking ends the streams of revoked tokens, as soon as the table says so. If the node is cut
// off, it ends all streams when it accepts no tokens any more.
func (r *Router) keepRevoking(ctx context.Context) {
	for ctx.Err() == nil {
		news := r.tableChanged() // before routing: a change in between is not missed
		r.auth.endStreams(r.routing().callers, errRevoked)
		if r.auth.freshness.check() != nil {
			r.auth.endStreams(nil, errUnconfirmed)
		}
		waiting, cancel := context.WithTimeout(ctx, confirmInterval)
		select {
		case <-news:
		case <-waiting.Done():
		}
		cancel()
	}
}
