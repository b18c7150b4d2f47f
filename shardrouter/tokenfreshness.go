package shardrouter

import (
	"context"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/wire"
)

const (
	// confirmInterval is how often a server makes sure that it knows all revoked tokens.
	confirmInterval = 5 * time.Second
	// confirmRetry is the pause after that has failed.
	confirmRetry = time.Second
	// confirmTimeout bounds one attempt.
	confirmTimeout = 3 * time.Second
	// maxUnconfirmed is how long one that can't do so accepts tokens under Access.StrictRevocation.
	maxUnconfirmed = time.Minute
)

// errUnconfirmed also ends streams, whose token may still be valid.
var errUnconfirmed = wire.Errorf(wire.CodeNotReady, "this node does not reach the leader of shard 0, so it refuses tokens (--strict-revocation): ask another node")

// tokenFreshness keeps the tokens in a router's table up to date, and says whether they may be
// used. The table comes by itself, but perhaps from a replica that is cut off from the others.
type tokenFreshness struct {
	router *Router
	// confirmed is when a linearizable read last showed that the table is the newest; nil: never.
	confirmed atomic.Pointer[time.Time]
	// compared: the other nodes were asked for their tables. The one from the disk may be old.
	compared atomic.Bool
	// inMinority: at the last attempt neither shard 0 nor most nodes answered.
	inMinority atomic.Bool
}

// check returns an error if the tokens in the table may not be used now.
func (f *tokenFreshness) check() error {
	confirmed := f.confirmed.Load()
	switch {
	case f.router.cfg.Access.StrictRevocation && (confirmed == nil || time.Since(*confirmed) > maxUnconfirmed):
		return errUnconfirmed
	case confirmed == nil && !f.compared.Load():
		return wire.Errorf(wire.CodeNotReady, "this node has just started, and has not asked the others yet which tokens were revoked")
	}
	return nil
}

// run works until ctx ends.
func (f *tokenFreshness) run(ctx context.Context) {
	for ctx.Err() == nil {
		news := f.router.tableChanged() // a newer table often means that shard 0 has a leader again
		err := f.confirm(ctx)
		if err == nil {
			sleep(ctx, confirmInterval)
			continue
		}
		f.router.log.Debug("it is not known whether tokens were revoked", "error", err)
		if f.router.routing().table.Version > 0 {
			f.compareWithNodes(ctx)
		}
		select {
		case <-news:
		case <-time.After(confirmRetry):
		case <-ctx.Done():
		}
	}
}

// confirm reads the table from shard 0. It does not wait for an election.
func (f *tokenFreshness) confirm(ctx context.Context) error {
	r, began := f.router, time.Now()
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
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
	f.confirmed.Store(&began)
	f.inMinority.Store(false)
	return nil
}

// compareWithNodes takes the newest table that any node has. Each was committed by shard 0.
func (f *tokenFreshness) compareWithNodes(ctx context.Context) {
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
	f.inMinority.Store(2*int(answers.Load()) <= len(nodes))
	f.compared.Store(true)
}
