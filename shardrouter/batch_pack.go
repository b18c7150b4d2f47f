package shardrouter

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/wire"
)

// answerPack answers a batch of different callers: see "Packs" in ARCHITECTURE.md.
func (r *Router) answerPack(ctx context.Context, w http.ResponseWriter, items []httpio.BatchItem, session kv.Session) {
	start := time.Now()
	g := r.packGroup(items)
	if len(g.items) > 0 {
		session = session.Merge(r.runPack(ctx, g, session))
	}
	if g.results != nil {
		defer g.results.close()
	}
	r.setSession(w, session)
	out := httpio.NewStream(w)
	for i := range items {
		result := g.resultOf(i, &items[i])
		var code wire.Code
		if result.Problem != nil {
			code = result.Problem.Code
		}
		if code != wire.CodeSendAlone { // it is counted when it comes again
			r.metrics.countKey(items[i].Request.Operation, result.Outcome, code, start)
		}
		if out.Result(&result) != nil {
			return // the client has disconnected
		}
	}
	_ = out.End(wire.End{Complete: true, Count: len(items)})
}

// packGroup returns the operations for the shard of the first valid one. The others get an error,
// so that no operation waits for a shard that is not its own.
func (r *Router) packGroup(items []httpio.BatchItem) *subBatch {
	routing, g := r.routing(), &subBatch{items: make([]*httpio.BatchItem, 0, len(items))}
	for i := range items {
		item := &items[i]
		if item.Err != nil {
			continue
		}
		shard, err := routing.shardOf(item.Request.Key)
		switch {
		case err != nil:
			item.Err = err
		case item.Request.IdempotencyNumber > 0:
			item.Err = wire.Invalid("a pack has no order, so it takes no idempotency_number: leave out %s", wire.PackQuery)
		case len(g.items) > 0 && shard != g.shard:
			item.Err = httpio.SendAlone("the key is of another shard than the first one")
		case len(g.items) == replica.MaxPackOperations:
			item.Err = httpio.SendAlone("the pack is too long")
		default:
			g.shard, g.items = shard, append(g.items, item)
		}
	}
	return g
}

// runPack finds a replica for a pack by the rules of a single read or write.
func (r *Router) runPack(ctx context.Context, g *subBatch, session kv.Session) (seen kv.Session) {
	hasWrites := slices.ContainsFunc(g.items, func(item *httpio.BatchItem) bool { return !item.Request.Operation.Reads() })
	try := func(ctx context.Context, to target) (err error) {
		var results resultSource
		if to.local != nil {
			var local localResults
			local.Results, seen, err = to.local.Pack(ctx, requestsOf(g.items), session, r.cfg.ReadAttempt)
			results = local
		} else {
			results, seen, err = r.openResults(ctx, to, r.packCall(g.items, session, hasWrites))
		}
		if err == nil {
			g.results = packResults{results}
		}
		return err
	}
	if hasWrites {
		g.err = r.write(ctx, g.shard, try)
	} else {
		g.err = r.read(ctx, g.shard, false, try)
	}
	if errors.Is(g.err, &wire.Error{Code: wire.CodeNoSuchPath}) {
		g.err = httpio.SendAlone("the replica is of an older release")
	}
	return seen
}

func (r *Router) packCall(items []*httpio.BatchItem, session kv.Session, hasWrites bool) call {
	c := batchCall(items)
	c.url.Path = replica.PathPack
	if len(session) > 0 {
		c.header[wire.HeaderSession] = []string{session.String()}
	}
	if !hasWrites {
		c.headerTimeout = r.cfg.ReadAttempt
	}
	return c
}

// packResults gives operations back to the client if another replica may accept them. If the router
// repeated them, the other results would wait for that.
type packResults struct{ resultSource }

func (s packResults) next() (wire.BatchResult, error) {
	result, err := s.resultSource.next()
	if p := result.Problem; p != nil && (p.Code == wire.CodeSlotMoved || slices.Contains(retryableCodes, p.Code)) {
		result = httpio.FailedResult(0, httpio.SendAlone("the leader, or the shard of the key, is changing"))
	}
	return result, err
}
