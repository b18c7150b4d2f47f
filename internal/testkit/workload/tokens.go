package workload

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/access"
)

// tokenUser creates and revokes tokens, and tries calls with them at each node.
type tokenUser struct {
	*application
	created        int
	valid, revoked []*token

	watching context.Context
	watches  sync.WaitGroup
}

// token is an access token that a tokenUser has created. Its Permissions.Read has at least one
// prefix.
type token struct {
	wire.Permissions
	name, secret string
	watchEnded   atomic.Bool
}

func (p *application) useTokens() {
	ctx, stop := context.WithCancel(context.Background())
	u := &tokenUser{application: p, watching: ctx}
	defer u.watches.Wait()
	defer stop()
	for p.next() {
		switch draw := p.random.IntN(30); {
		case len(u.valid) < 2:
			u.create()
		case draw < 2:
			u.revoke()
		case draw == 2:
			u.checkBackup()
		default:
			endpoint := oneOf(p.random, p.Endpoints...)
			for i := 0; i < 4 && u.try(endpoint); i++ {
			}
		}
	}
	p.eventually(u.unfinished)
}

// create makes a new token, or restores one as from a backup.
func (u *tokenUser) create() {
	u.created++
	t := &token{
		name:        fmt.Sprintf("%c %d/%d", 'a'+u.random.IntN(26), u.number, u.created),
		Permissions: u.drawPermissions(),
	}
	var err error
	if u.random.IntN(4) == 0 {
		var id string
		id, t.secret = access.NewToken()
		err = u.client.RestoreToken(context.Background(), wire.Token{
			Name:        t.name,
			ID:          id,
			Permissions: t.Permissions,
			Hash:        access.HashToken(t.secret),
			Created:     1,
		})
	} else {
		var created wire.CreatedToken
		created, err = u.client.CreateToken(context.Background(), t.name, t.Permissions)
		t.secret = created.Secret
	}
	if u.check(err); err != nil {
		return
	}
	u.valid = append(u.valid, t)
	c := u.newClient(u.created, func(c *client.Config) { c.Token, c.AttemptTimeout = t.secret, longWatchTimeout })
	options := oneOf(u.random, client.WatchOptions{Key: t.Read[0] + "watched"}, client.WatchOptions{
		Prefix: t.Read[0] + "watched",
	})
	u.watches.Go(func() {
		defer c.Close()
		for range c.Watch(u.watching, options) {
		}
		t.watchEnded.Store(true)
	})
}

// revoke revokes a random valid token. If the request fails, the token's state may be unknown, so
// it is no longer checked.
func (u *tokenUser) revoke() {
	i := u.random.IntN(len(u.valid))
	t := u.valid[i]
	u.valid = slices.Delete(u.valid, i, i+1)
	_, err := u.client.RevokeToken(context.Background(), t.name)
	if u.check(err); err == nil {
		u.revoked = append(u.revoked, t)
		u.succeeded(TokenRevoked)
	}
}

// try sends a call with a valid token, a forged one, or none. It reports whether the node answered.
// A node may not know a new token yet, so 401 is never wrong here.
func (u *tokenUser) try(endpoint string) bool {
	t := oneOf(u.random, u.valid...)
	permissions, secret := t.Permissions, t.secret
	if u.random.IntN(8) == 0 {
		permissions, secret = wire.Permissions{}, oneOf(u.random, "", forged(secret), forged(cmp.Or(u.Token, secret)))
	}
	request, isAllowed := u.drawGuardedCall(permissions)
	if strings.HasPrefix(request.target, wire.PathWatch) && secret != "" && u.random.IntN(3) == 0 {
		request.target, secret, isAllowed = request.target+"&access_token="+secret, "", isAllowed &&
			!permissions.Admin && len(permissions.Write) == 0
	}
	got := u.requestAt(endpoint, secret, request)
	if !got.isFinal() {
		return false
	}
	status := statusOfLastOperation(request, got)
	switch {
	case status == http.StatusUnauthorized || status == http.StatusTooManyRequests ||
		status > http.StatusInternalServerError:
	case (status == http.StatusForbidden) == isAllowed:
		u.Broken(AccessPermissions.errorf("with the permissions %+v, %s got %s", permissions, request, got))
	case strings.Contains(got.body, forbiddenValue),
		strings.Contains(got.body, `"hash":`) && request.target != "/v1/backup":
		u.Broken(AccessPermissions.errorf("%s shows a write that was refused, or the hash of a token: %s",
			request, got))
	default:
		u.succeededIf(isAllowed, CallAllowed)
		u.succeededIf(!isAllowed, CallForbidden)
	}
	return true
}

// forged returns a token with the same id but a different secret part.
func forged(secret string) string {
	i := len(secret) - 3
	if secret[i] == '2' {
		return secret[:i] + "3" + secret[i+1:]
	}
	return secret[:i] + "2" + secret[i+1:]
}

func (u *tokenUser) checkBackup() {
	if header, _, ok := u.takeBackup(guardedPrefix); ok {
		u.report(u.compareTokens(BackupContents, header.Tokens))
	}
}

// compareTokens checks that a list has the valid tokens with their permissions, and no revoked one.
func (u *tokenUser) compareTokens(promise Promise, list []wire.Token) error {
	for i, t := range slices.Concat(u.valid, u.revoked) {
		isListed := slices.ContainsFunc(list, func(l wire.Token) bool {
			return l.Name == t.name && l.Admin == t.Admin && slices.Equal(l.Read, t.Read) &&
				slices.Equal(l.Write, t.Write)
		})
		if isValid := i < len(u.valid); isListed != isValid {
			return promise.errorf("the token %q with %+v is valid: %t, but the tokens are %+v",
				t.name, t.Permissions, isValid, list)
		}
	}
	return nil
}

// unfinished returns an error until all creations and revocations of tokens have taken effect. It
// checks only the nodes that can list keys, because a node that remains cut off cannot learn of the
// changes.
func (u *tokenUser) unfinished() error {
	for i, endpoint := range u.Endpoints {
		got := u.requestAt(endpoint, u.Token, httpRequest{method: "GET", target: "/v1/kv?prefix=" + guardedPrefix})
		if strings.Contains(got.body, `"complete":true`) {
			if err := u.unfinishedAt(i); err != nil {
				return err
			}
		}
	}
	for _, t := range u.revoked {
		if !t.watchEnded.Load() {
			return TokenChange.errorf("a watch with the revoked token %q goes on", t.name)
		}
	}
	return nil
}

func (u *tokenUser) unfinishedAt(node int) error {
	for i, t := range slices.Concat(u.valid, u.revoked) {
		got := u.requestAt(u.Endpoints[node], t.secret, httpRequest{method: "GET", target: pathOf(t.Read[0] + "x")})
		if isValid := i < len(u.valid); !got.isFinal() || (got.status == http.StatusUnauthorized) == isValid {
			return TokenChange.errorf("the token %q is valid: %t, but %s answers %s",
				t.name, isValid, u.Endpoints[node], got)
		}
	}
	c := u.newClient(node, func(c *client.Config) {
		c.Endpoints, c.Dial = c.Endpoints[:1], DialOnly(c.Dial, c.Endpoints[0])
	})
	defer c.Close()
	list, err := c.Tokens(context.Background())
	if err != nil {
		return TokenChange.errorf("%v", err)
	}
	return u.compareTokens(TokenChange, list)
}
