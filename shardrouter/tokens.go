package shardrouter

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/wire"
)

// tokenPause is how often a node is asked whether it knows a change of the tokens.
const tokenPause = 10 * time.Millisecond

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

// TokenStore reads and changes the tokens in the slot table. It implements auth.Store.
type TokenStore struct{ router *Router }

// TokenStore returns the tokens of the cluster.
func (r *Router) TokenStore() *TokenStore { return &TokenStore{r} }

// Tokens returns the tokens and the version of the local table.
func (f *TokenStore) Tokens() ([]wire.Token, uint64) {
	t := &f.router.routing().table
	return t.Tokens, t.Version
}

// Changed is closed when a newer table is installed.
func (f *TokenStore) Changed() <-chan struct{} { return f.router.tableChanged() }

// Add has shard 0 store a token.
func (f *TokenStore) Add(ctx context.Context, token wire.Token) error {
	return f.change(ctx, token.ID, replica.TokenChange{Token: token})
}

// Remove has shard 0 revoke a token.
func (f *TokenStore) Remove(ctx context.Context, token wire.Token) error {
	return f.change(ctx, token.ID, replica.TokenChange{Token: wire.Token{Name: token.Name}, Revoke: true})
}

func (f *TokenStore) change(ctx context.Context, id string, change replica.TokenChange) error {
	r := f.router
	if err := r.changeToken(ctx, change); err != nil {
		return err
	}
	r.awaitEverywhere(ctx, func(t *routingTable) bool {
		return slices.ContainsFunc(t.table.Tokens, func(t wire.Token) bool { return t.ID == id }) != change.Revoke
	})
	return nil
}

// Confirm reads the table from shard 0. It does not wait for an election.
func (f *TokenStore) Confirm(ctx context.Context) error {
	r := f.router
	var table wire.Table
	reached, err := r.askInOrder(ctx, 0, r.readOrder(0, false), func(ctx context.Context, to target) (err error) {
		if to.local != nil {
			table, err = to.local.ConfirmedTable(ctx)
			return err
		}
		return r.ask(ctx, to, http.MethodGet, replica.PathConfirmed, nil, &table)
	})
	if err != nil || !reached {
		return r.gaveUpError(0, err)
	}
	r.install(table)
	return nil
}

// Compare takes the newest table that any node has. Each was committed by shard 0.
func (f *TokenStore) Compare(ctx context.Context) (majority bool) {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	r := f.router
	nodes := r.routing().table.Nodes
	var answers atomic.Int32
	var asking sync.WaitGroup
	for _, n := range nodes {
		asking.Go(func() {
			report, err := r.reportOf(ctx, n)
			if err == nil && report.TableVersion > r.routing().table.Version {
				var table wire.Table
				if err = r.ask(ctx, r.nodeTarget(n), http.MethodGet, replica.PathTable, nil, &table); err == nil {
					r.install(table)
				}
			}
			if err == nil {
				answers.Add(1)
			}
		})
	}
	asking.Wait()
	return 2*int(answers.Load()) > len(nodes)
}
