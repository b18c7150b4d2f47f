package auth

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/access"
)

// Config says who may use the API. With the zero value everybody may do everything.
type Config struct {
	// AdminTokens are the tokens derived from the cluster's secrets. If there are none,
	// authentication is disabled.
	AdminTokens []string
	Anonymous   wire.Permissions // the permissions of clients without a token
	// PublicHealth and PublicMetrics open the health and metrics endpoints to everybody, regardless
	// of Anonymous.
	PublicHealth, PublicMetrics bool
	// StrictRevocation makes the server refuse stored tokens once it has been unable to confirm
	// them with shard 0 for a minute.
	StrictRevocation bool
}

// Store has the tokens of a cluster. Shard 0 stores them, and each server has a copy.
type Store interface {
	// Tokens returns the local copy, which the caller must not modify. version is 0 if there is no
	// copy yet.
	Tokens() (tokens []wire.Token, version uint64)
	// Changed is closed when the local copy gets its next version.
	Changed() <-chan struct{}
	// Confirm updates the local copy by a linearizable read. It does not wait for an election.
	Confirm(context.Context) error
	// Compare updates the local copy to the newest version that any node has, and reports whether a
	// majority of the nodes answered.
	Compare(context.Context) (majority bool)
	// Add and Remove wait a short time for the change to reach all nodes that answer.
	Add(context.Context, wire.Token) error
	Remove(context.Context, wire.Token) error
}

// Authorizer identifies callers and checks their permissions. It accepts the tokens of its Store
// only while Run is running.
type Authorizer struct {
	cfg         Config
	store       Store
	anonymous   Caller
	adminHashes []string // the hashes of Config.AdminTokens
	cookies     access.CookieSigner
	index       atomic.Pointer[tokenIndex]
	freshness   freshness
	streams     streams
}

// New returns an Authorizer for the tokens in a store.
func New(cfg Config, tokens Store, log *slog.Logger) *Authorizer {
	a := &Authorizer{
		cfg: cfg, store: tokens,
		anonymous: Caller{Permissions: cfg.Anonymous},
		cookies:   access.NewCookieSigner(cfg.AdminTokens),
		freshness: freshness{store: tokens, strict: cfg.StrictRevocation, log: log},
	}
	for _, token := range cfg.AdminTokens {
		a.adminHashes = append(a.adminHashes, access.HashToken(token))
	}
	return a
}

// Enabled reports whether the server has tokens. If not, everybody may do everything.
func (a *Authorizer) Enabled() bool { return len(a.adminHashes) > 0 }

// Run keeps the tokens up to date and cancels the streams of revoked tokens, until ctx ends.
func (a *Authorizer) Run(ctx context.Context) {
	if !a.Enabled() {
		return
	}
	var loops sync.WaitGroup
	loops.Go(func() { a.freshness.confirmLoop(ctx) })
	loops.Go(func() { a.revokeLoop(ctx) })
	loops.Wait()
}

// NotReady says why the server accepts no tokens now; nil if it does.
func (a *Authorizer) NotReady() []string {
	if err := a.freshness.check(); err != nil && a.Enabled() {
		return []string{wire.AsError(err).Detail}
	}
	return nil
}
