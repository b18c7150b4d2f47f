package shardrouter

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gorilla/mux"

	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/wire"
)

// tokenPause is how often a node is asked whether it knows a change of the tokens.
const tokenPause = 10 * time.Millisecond

// maxTokenName is the length of the longest name, in bytes.
const maxTokenName = 100

// serveTokens answers /v1/tokens.
func (r *Router) serveTokens() http.Handler {
	const methods = "GET, POST"
	list, create := r.administer("list-tokens", methods, r.serveListTokens), r.administer("create-token", methods, r.serveCreateToken)
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.Method == http.MethodPost {
			create.ServeHTTP(w, req)
			return
		}
		list.ServeHTTP(w, req)
	})
}

func (r *Router) serveListTokens(w http.ResponseWriter, req *http.Request) error {
	if _, err := httpio.ParseQuery(req.URL.RawQuery, "the list of tokens"); err != nil {
		return err
	}
	reply := wire.Tokens{Tokens: slices.Clone(r.routing().table.Tokens)}
	for i := range reply.Tokens {
		reply.Tokens[i].Hash = ""
	}
	return httpio.WriteJSON(w, reply)
}

func (r *Router) serveCreateToken(w http.ResponseWriter, req *http.Request) error {
	if _, err := httpio.ParseQuery(req.URL.RawQuery, "the creation of a token"); err != nil {
		return err
	}
	var body wire.CreateToken
	if err := r.readJSON(w, req, &body); err != nil {
		return err
	}
	switch {
	case body.Name == "" || len(body.Name) > maxTokenName:
		return wire.Invalid("name is missing or too long: say in 1 to %d bytes whom the token is for", maxTokenName)
	case body.None():
		return wire.Invalid(`the token has no rights: give prefixes of keys in read or write ("" for all keys), or admin`)
	}
	for _, prefix := range slices.Concat(body.Read, body.Write) {
		if len(prefix) > wire.MaxKeyBytes {
			return wire.Errorf(wire.CodeKeyTooLong, "a prefix has %d bytes: keys have at most %d", len(prefix), wire.MaxKeyBytes)
		}
	}
	noteChange(req, body.Name)
	created, secret, err := tokenFor(body, r.routing())
	if err != nil {
		return err
	}
	if err := r.changeToken(req.Context(), replica.TokenChange{Token: created}); err != nil {
		return err
	}
	r.awaitEverywhere(req.Context(), func(t *routingTable) bool { return t.callers[created.ID] != nil })
	created.Hash = ""
	return httpio.WriteJSON(w, wire.CreatedToken{Token: created, Secret: secret})
}

// tokenFor returns the token of a backup that a request names, or else a new one and its secret.
func tokenFor(body wire.CreateToken, table *routingTable) (token wire.Token, secret string, err error) {
	token = wire.Token{Name: body.Name, Rights: body.Rights, ID: body.ID, Hash: body.Hash, Created: body.Created}
	switch other := table.callers[body.ID]; {
	case body.ID == "" && body.Hash == "" && body.Created == 0:
		token.ID, secret = access.NewToken()
		token.Hash, token.Created = access.HashToken(secret), uint64(time.Now().Unix())
	case !access.IsStoredToken(body.ID, body.Hash):
		err = wire.Invalid("id, hash and created restore a token: give them as they are in the backup, or leave them out")
	case other != nil && (other.name != body.Name || other.hash != body.Hash):
		err = wire.Errorf(wire.CodeConflict, "the token %s has the same id: revoke it first", kv.Quote(other.name))
	}
	return token, secret, err
}

func (r *Router) serveRevokeToken(w http.ResponseWriter, req *http.Request) error {
	if _, err := httpio.ParseQuery(req.URL.RawQuery, "the revocation of a token"); err != nil {
		return err
	}
	name := mux.Vars(req)["token"]
	if decoded, err := url.PathUnescape(name); err == nil {
		name = decoded
	}
	tokens := r.routing().table.Tokens
	at := slices.IndexFunc(tokens, func(t wire.Token) bool { return t.Name == name })
	if at < 0 {
		var names []string
		for _, t := range tokens[:min(10, len(tokens))] {
			names = append(names, t.Name)
		}
		return wire.Errorf(wire.CodeNotFound, "there is no token %s; there are: %s", kv.Quote(name), strings.Join(names, ", "))
	}
	revoked := tokens[at]
	if err := r.changeToken(req.Context(), replica.TokenChange{Token: wire.Token{Name: name}, Revoke: true}); err != nil {
		return err
	}
	r.awaitEverywhere(req.Context(), func(t *routingTable) bool { return t.callers[revoked.ID] == nil })
	revoked.Hash = ""
	return httpio.WriteJSON(w, revoked)
}

// awaitEverywhere waits until the slot table has something, here and at all nodes that answer, at
// most tableWait for each of the two.
func (r *Router) awaitEverywhere(ctx context.Context, has func(*routingTable) bool) {
	if !r.awaitTable(ctx, has) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, tableWait)
	defer cancel()
	table := r.routing().table
	var asking sync.WaitGroup
	for _, n := range table.Nodes {
		asking.Go(func() {
			for ctx.Err() == nil {
				report, err := r.reportOf(ctx, n)
				if err != nil || report.TableVersion >= table.Version {
					return
				}
				sleep(ctx, tokenPause)
			}
		})
	}
	asking.Wait()
}

// changeToken has shard 0 create or revoke a token.
func (r *Router) changeToken(ctx context.Context, change replica.TokenChange) error {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.RequestTimeout)
	defer cancel()
	return finalError(r.write(ctx, 0, func(ctx context.Context, to target) error {
		if to.local != nil {
			return to.local.ChangeToken(ctx, change)
		}
		return r.ask(ctx, to, http.MethodPost, replica.PathTokens, change, nil)
	}))
}
