package auth

import (
	"cmp"
	"context"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/store"
)

// Caller identifies the sender of a request.
type Caller struct {
	Name        string // the name of the token; "" if the caller sent none
	Permissions wire.Permissions

	id      string // the ID of a stored token; "" for callers that cannot be revoked
	hash    string
	expires time.Time // set if the caller sent a cookie instead of the token
}

// Credentials are what a client has sent to identify itself.
type Credentials struct {
	Token    string
	HasToken bool   // true even if the token is empty or malformed
	Cookie   string // from SignIn; ignored if there is a token, or if it is not valid
}

type callerKey struct{}

func callerOf(ctx context.Context) *Caller {
	c, _ := ctx.Value(callerKey{}).(*Caller)
	return c
}

// accountOf returns the account of the caller, who must have passed a check.
func accountOf(ctx context.Context) store.Account { return store.AccountOf(callerOf(ctx).Name) }

// Authenticate returns a context that carries the caller. Errors: CodeUnauthorized, or CodeNotReady
// if this server cannot tell whether the token is valid.
func (a *Authorizer) Authenticate(ctx context.Context, sent Credentials) (context.Context, error) {
	if !a.Enabled() {
		return ctx, nil
	}
	who := &a.anonymous
	if sent.HasToken {
		var err error
		if who, err = a.ownerOfToken(sent.Token); err != nil {
			return ctx, err
		}
	} else if sent.Cookie != "" {
		who = cmp.Or(a.ownerOfCookie(sent.Cookie), who)
	}
	return context.WithValue(ctx, callerKey{}, who), nil
}

// Caller describes the caller of a context, for logs and the console.
func (a *Authorizer) Caller(ctx context.Context) Caller {
	if who := callerOf(ctx); who != nil {
		return *who
	}
	return Caller{Permissions: wire.Permissions{Admin: !a.Enabled()}}
}

// Anonymous describes a caller without a token.
func (a *Authorizer) Anonymous() Caller { return a.anonymous }

// SignIn returns a cookie that can be used instead of the caller's token for access.CookieLifetime.
func (a *Authorizer) SignIn(ctx context.Context) (cookie string, err error) {
	who := a.Caller(ctx)
	if who.Name == "" {
		return "", who.refusal("sign in")
	}
	return a.cookies.Sign(access.Cookie{TokenID: who.id, Expires: time.Now().Add(access.CookieLifetime)}), nil
}

func (a *Authorizer) ownerOfToken(token string) (*Caller, error) {
	if access.IsOfCluster(token) {
		for _, hash := range a.adminHashes {
			if access.Matches(token, hash) {
				return holderOfSecret(), nil
			}
		}
		return nil, wire.Errorf(wire.CodeUnauthorized,
			"the token is derived from another secret than that of this cluster")
	}
	if err := a.freshness.check(); err != nil {
		return nil, err
	}
	who := a.callers()[access.TokenID(token)]
	if who == nil && a.freshness.inMinority.Load() { // not 401, because a client would not retry that at another node
		return nil, wire.Errorf(wire.CodeNotReady, "this node does not know the token, and is cut off from most "+
			"other nodes, so it cannot tell whether the token was just created: ask another node")
	}
	if who == nil || !access.Matches(token, who.hash) {
		return nil, wire.Errorf(wire.CodeUnauthorized,
			"the token is unknown or was revoked: 'kvorum token list' shows the existing tokens")
	}
	return who, nil
}

// ownerOfCookie returns nil if the cookie or its token is not valid.
func (a *Authorizer) ownerOfCookie(value string) *Caller {
	cookie, valid := a.cookies.Check(value, time.Now())
	if !valid {
		return nil
	}
	owner := holderOfSecret()
	if cookie.TokenID != "" {
		if owner = a.callers()[cookie.TokenID]; owner == nil || a.freshness.check() != nil {
			return nil
		}
	}
	who := *owner
	who.expires = cookie.Expires
	return &who
}

// holderOfSecret is a caller whose token is derived from a secret of the cluster.
func holderOfSecret() *Caller {
	return &Caller{Name: "the cluster's secret", Permissions: wire.Permissions{Admin: true}}
}

// tokenIndex caches the callers of one version of the tokens.
type tokenIndex struct {
	version uint64
	callers map[string]*Caller
}

// callers returns the owners of the current tokens, by token id. It checks the version on each
// call, so that a revocation counts as soon as the store has it.
func (a *Authorizer) callers() map[string]*Caller {
	tokens, version := a.store.Tokens()
	if index := a.index.Load(); index != nil && index.version == version {
		return index.callers
	}
	callers := make(map[string]*Caller, len(tokens))
	for _, t := range tokens {
		callers[t.ID] = &Caller{Name: t.Name, Permissions: t.Permissions, id: t.ID, hash: t.Hash}
	}
	a.index.Store(&tokenIndex{version, callers})
	return callers
}
