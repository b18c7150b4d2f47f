package shardrouter

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/wire"
)

// Access says who may use the API. With the zero value everybody may do everything.
type Access struct {
	// AdminTokens are derived from the cluster's secret. With any, clients need tokens.
	AdminTokens []string
	Anonymous   wire.Rights // of clients without a token
	// PublicHealth and PublicMetrics are for everybody, whatever Anonymous says.
	PublicHealth, PublicMetrics bool
	// StrictRevocation refuses tokens after a minute without the leader of shard 0.
	StrictRevocation bool
}

func (a *Access) isLimited() bool { return len(a.AdminTokens) > 0 }

// caller is who sent a request. nil stands for a server on which everybody may do everything.
type caller struct {
	name   string // of the token; "" without one
	id     string // of the token; "" if it can't be revoked
	rights wire.Rights
	hash   string
	// expires is set if the caller sent the cookie of the console instead of the token.
	expires time.Time
}

type callerKey struct{}

// callerOf returns who sent the request of this context.
func callerOf(ctx context.Context) *caller {
	c, _ := ctx.Value(callerKey{}).(*caller)
	return c
}

// authenticate finds out who sent a request, and returns the request with its caller.
func (r *Router) authenticate(req *http.Request) (*http.Request, error) {
	if !r.cfg.Access.isLimited() {
		return req, nil
	}
	who, err := r.identify(req.Header)
	if err != nil {
		return req, err
	}
	if who == &r.auth.anonymous {
		who = cmp.Or(r.signedIn(req), who)
	}
	return req.WithContext(context.WithValue(req.Context(), callerKey{}, who)), nil
}

func (r *Router) identify(h http.Header) (*caller, error) {
	token, sent := access.TokenOf(h)
	if !sent {
		return &r.auth.anonymous, nil
	}
	if access.IsOfCluster(token) {
		for _, hash := range r.auth.adminHashes {
			if access.Matches(token, hash) {
				return holderOfSecret(), nil
			}
		}
		return nil, wire.Errorf(wire.CodeUnauthorized, "the token is derived from another secret than that of this cluster")
	}
	if err := r.auth.freshness.check(); err != nil {
		return nil, err
	}
	who := r.routing().callers[access.TokenID(token)]
	if who == nil && r.auth.freshness.inMinority.Load() { // a client takes 401 as final
		return nil, wire.Errorf(wire.CodeNotReady, "this node does not know the token, and is cut off from most others, where it may be new: ask another node")
	}
	if who == nil || !access.Matches(token, who.hash) {
		return nil, wire.Errorf(wire.CodeUnauthorized, "the token is unknown or was revoked: 'kvorum token list' shows those that there are")
	}
	return who, nil
}

// holderOfSecret is a caller whose token is derived from a secret of the cluster.
func holderOfSecret() *caller {
	return &caller{name: "the cluster's secret", rights: wire.Rights{Admin: true}}
}

// callersOf returns who the tokens of a table belong to, by the ids of the tokens.
func callersOf(table *wire.Table) map[string]*caller {
	callers := make(map[string]*caller, len(table.Tokens))
	for _, t := range table.Tokens {
		callers[t.ID] = &caller{name: t.Name, id: t.ID, rights: t.Rights, hash: t.Hash}
	}
	return callers
}

// mayRead returns an error unless the caller may read all keys that begin with prefix.
func (c *caller) mayRead(prefix []byte) error {
	if c == nil || c.rights.MayRead(string(prefix)) {
		return nil
	}
	return c.refusal("read " + keysWith(prefix))
}

// mayWrite returns an error unless the caller may write all keys that begin with prefix.
func (c *caller) mayWrite(prefix []byte) error {
	if c == nil || c.rights.MayWrite(string(prefix)) {
		return nil
	}
	return c.refusal("write " + keysWith(prefix))
}

// may returns an error unless the caller may send this request.
func (c *caller) may(request *kv.Request) error {
	switch {
	case request.Operation == kv.Restore:
		return c.mayAdminister()
	case request.Operation.Reads():
		return c.mayRead(request.Key)
	}
	return c.mayWrite(request.Key)
}

// mayTransact returns an error unless the caller may read all keys that a transaction compares, and
// send all its operations.
func (c *caller) mayTransact(t *kv.Transaction) error {
	if c == nil {
		return nil
	}
	for i := range t.Compare {
		if err := c.mayRead(t.Compare[i].Key); err != nil {
			return err
		}
	}
	for _, operations := range [][]kv.Request{t.Then, t.Else} {
		for i := range operations {
			if err := c.may(&operations[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *caller) mayAdminister() error {
	if c == nil || c.rights.Admin {
		return nil
	}
	return c.refusal("administer the cluster")
}

// mayAnything returns an error if the caller has no right at all.
func (c *caller) mayAnything() error {
	if c == nil || !c.rights.None() {
		return nil
	}
	return c.refusal("do anything")
}

func keysWith(prefix []byte) string {
	if len(prefix) == 0 {
		return "all keys"
	}
	return kv.Quote(string(prefix))
}

func (c *caller) refusal(what string) error {
	if c.name == "" {
		return wire.Errorf(wire.CodeUnauthorized, "clients without a token may not %s: send one as 'Authorization: Bearer TOKEN', or as the password of basic authentication (curl -u :TOKEN)", what)
	}
	return wire.Errorf(wire.CodeForbidden, "the token %s may not %s", kv.Quote(c.name), what)
}
