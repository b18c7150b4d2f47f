package auth

import (
	"context"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
)

// Permission is what a caller needs for a kind of request. The zero value is refused to every
// caller.
type Permission int

// The permissions that Check knows.
const (
	Public  Permission = iota + 1 // everybody has it
	PerKey                        // depends on the keys, so it is checked later, by the service that Wrap returns
	Any                           // to read or write at least one key
	ReadAll                       // to read all keys
	Admin                         // to administer the cluster
	Health                        // Any, or Public with Config.PublicHealth
	Metrics                       // Admin, or Public with Config.PublicMetrics
)

// Check returns an error unless the caller has the permission. As in all checks, the error code is
// CodeForbidden if the caller has a valid token, and CodeUnauthorized otherwise.
func (a *Authorizer) Check(ctx context.Context, p Permission) error {
	switch {
	case p == Public, p == PerKey, p == Health && a.cfg.PublicHealth, p == Metrics && a.cfg.PublicMetrics:
		return nil
	case p == Any, p == Health:
		return a.check(ctx, (*Caller).mayAnything)
	case p == ReadAll:
		return a.CheckRead(ctx, nil)
	case p == Admin, p == Metrics:
		return a.check(ctx, (*Caller).mayAdminister)
	}
	return wire.Errorf(wire.CodeForbidden, "no permission is declared for this request")
}

// CheckRead returns an error unless the caller may read all keys that begin with prefix.
func (a *Authorizer) CheckRead(ctx context.Context, prefix []byte) error {
	return a.check(ctx, func(c *Caller) error { return c.mayRead(prefix) })
}

// checkWrite returns an error unless the caller may write all keys that begin with prefix.
func (a *Authorizer) checkWrite(ctx context.Context, prefix []byte) error {
	return a.check(ctx, func(c *Caller) error { return c.mayWrite(prefix) })
}

// mayWriteAll reports whether the caller may write each of the keys.
func (a *Authorizer) mayWriteAll(ctx context.Context, keys [][]byte) bool {
	return !slices.ContainsFunc(keys, func(key []byte) bool { return a.checkWrite(ctx, key) != nil })
}

// CheckRequest returns an error unless the caller may send the request. It does not look at
// request.Value, so a front end can call it before reading the body.
func (a *Authorizer) CheckRequest(ctx context.Context, request *kv.Request) error {
	return a.check(ctx, func(c *Caller) error { return c.maySend(request) })
}

// checkTransaction returns an error unless the caller may read all keys that a transaction
// compares, and send the operations of both branches.
func (a *Authorizer) checkTransaction(ctx context.Context, t *kv.Transaction) error {
	return a.check(ctx, func(c *Caller) error { return c.mayTransact(t) })
}

// CheckTokenInURL returns an error unless the caller's token is read-only. It is for tokens sent in
// a URL, which proxies may log. parameter is the name of the URL parameter, for the error message.
func (a *Authorizer) CheckTokenInURL(ctx context.Context, parameter string) error {
	return a.check(ctx, func(c *Caller) error {
		if !c.Permissions.Admin && len(c.Permissions.Write) == 0 {
			return nil
		}
		return wire.Errorf(wire.CodeForbidden, "%s takes only tokens that cannot write, because proxies log URLs: "+
			"create one with 'kvorum token create NAME --read PREFIX'", parameter)
	})
}

// MaySeeTokens reports whether a backup taken by this caller may include the hashes of the tokens.
func (a *Authorizer) MaySeeTokens(ctx context.Context) bool {
	who := a.Caller(ctx)
	return who.Permissions.Admin || who.Name != ""
}

// check applies a rule to the caller. It looks the token up again, because a client could delay the
// body of its request until after its token was revoked.
func (a *Authorizer) check(ctx context.Context, rule func(*Caller) error) error {
	if !a.Enabled() {
		return nil
	}
	who := callerOf(ctx)
	switch {
	case who == nil:
		return wire.Errorf(wire.CodeUnauthorized, "the request was not authenticated")
	case who.id != "" && a.callers()[who.id] == nil:
		return revokedError()
	}
	return rule(who)
}

func (c *Caller) mayRead(prefix []byte) error {
	if c.Permissions.MayRead(string(prefix)) {
		return nil
	}
	return c.refusal("read " + keysWith(prefix))
}

func (c *Caller) mayWrite(prefix []byte) error {
	if c.Permissions.MayWrite(string(prefix)) {
		return nil
	}
	return c.refusal("write " + keysWith(prefix))
}

func (c *Caller) maySend(request *kv.Request) error {
	switch {
	case request.Operation == kv.Restore:
		return c.mayAdminister()
	case request.Operation.Reads():
		return c.mayRead(request.Key)
	}
	return c.mayWrite(request.Key)
}

func (c *Caller) mayTransact(t *kv.Transaction) error {
	for i := range t.Compare {
		if err := c.mayRead(t.Compare[i].Key); err != nil {
			return err
		}
	}
	for _, operations := range [][]kv.Request{t.Then, t.Else} {
		for i := range operations {
			if err := c.maySend(&operations[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *Caller) mayAdminister() error {
	if c.Permissions.Admin {
		return nil
	}
	return c.refusal("administer the cluster")
}

func (c *Caller) mayAnything() error {
	if !c.Permissions.None() {
		return nil
	}
	return c.refusal("do anything")
}

// keysWith describes the keys of a refused request. It does not quote them, because a key may be a
// secret, and applications write errors to their logs.
func keysWith(prefix []byte) string {
	if len(prefix) == 0 {
		return "all keys"
	}
	return "keys with this prefix"
}

func (c *Caller) refusal(what string) error {
	if c.Name == "" {
		return wire.Errorf(wire.CodeUnauthorized, "clients without a token may not %s: send one as 'Authorization: "+
			"Bearer TOKEN', or as the password of basic authentication (curl -u :TOKEN)", what)
	}
	return wire.Errorf(wire.CodeForbidden, "the token %s may not %s", kv.Quote(c.Name), what)
}
