package shardrouter

import (
	"context"
	"net/http"
	"sync"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/wire"
)

// subBatch has the operations of a batch that belong to one shard, in their order.
type subBatch struct {
	shard uint32
	items []*httpio.BatchItem
	at    []int // their positions in the whole batch

	// after an attempt that did not answer everything, else nil: the results so far, and which
	// operations the next leader may accept
	known   []wire.BatchResult
	refused []int

	results resultSource // set when the shard's leader has replied
	err     error        // why the next result, and all after it, are missing
	taken   int          // how many results take has returned
}

// serveBatch carries out many independent operations. They are grouped by shard, and the groups run
// at the same time. The results come in the order of the request. Nothing is started before the
// whole request was read.
func (r *Router) serveBatch(w http.ResponseWriter, req *http.Request) error {
	isPack, err := httpio.IsPack(req.URL.RawQuery)
	if err != nil {
		return err
	}
	if err := callerOf(req.Context()).mayAnything(); err != nil { // before the body takes memory
		return err
	}
	session, err := r.sessionOf(req.Context(), req.Header)
	if err != nil {
		return err
	}
	held := r.cfg.Budget.Holder()
	defer held.Close()
	items, err := httpio.ReadBatch(w, req, r.cfg.MaxValueBytes, held)
	if err != nil {
		return err
	}
	if err := r.isRevoked(req.Context()); err != nil {
		return err
	}
	for i, who := 0, callerOf(req.Context()); who != nil && i < len(items); i++ {
		if items[i].Err == nil {
			items[i].Err = who.may(&items[i].Request)
		}
	}
	ctx, cancel := context.WithTimeout(req.Context(), r.cfg.RequestTimeout)
	defer cancel()
	if isPack {
		r.answerPack(ctx, w, items, session)
		return nil
	}
	groups, owner, err := r.group(items)
	if err != nil {
		return err
	}
	seen := r.runGroups(ctx, groups)
	defer closeGroups(groups)
	r.setSession(w, session.Merge(seen))
	writeBatch(httpio.NewStream(w), items, owner)
	return nil
}

// group sorts the operations by shard. owner has the group of each operation by its position; nil
// for a malformed line.
func (r *Router) group(items []httpio.BatchItem) (groups map[uint32]*subBatch, owner []*subBatch, err error) {
	routing := r.routing()
	groups, owner = map[uint32]*subBatch{}, make([]*subBatch, len(items))
	for i := range items {
		if items[i].Err != nil {
			continue
		}
		shard, err := routing.shardOf(items[i].Request.Key)
		if err != nil {
			return nil, nil, err
		}
		g := groups[shard]
		if g == nil {
			g = &subBatch{shard: shard}
			groups[shard] = g
		}
		g.items, g.at = append(g.items, &items[i]), append(g.at, i)
		owner[i] = g
	}
	return groups, owner, nil
}

// runGroups carries out all groups at the same time, and returns the session after all of them.
func (r *Router) runGroups(ctx context.Context, groups map[uint32]*subBatch) kv.Session {
	var seen kv.Session
	var mu sync.Mutex
	var running sync.WaitGroup
	for _, g := range groups {
		running.Go(func() {
			session := r.runGroup(ctx, g)
			mu.Lock()
			defer mu.Unlock()
			seen = seen.Merge(session)
		})
	}
	running.Wait()
	return seen
}

// runGroup sends a group to its shard's leader. The rules for writes hold: an operation is sent
// again only after proof that it was not applied.
func (r *Router) runGroup(ctx context.Context, g *subBatch) (seen kv.Session) {
	err := r.write(ctx, g.shard, func(ctx context.Context, to target) error {
		session, err := r.sendGroup(ctx, to, g)
		seen = seen.Merge(session)
		return err
	})
	if g.known == nil {
		g.err = err
		return seen
	}
	if err != nil {
		g.fail(g.refused, err)
	}
	seen = seen.Merge(r.followMoves(ctx, g))
	g.results = &knownResults{g.known}
	return seen
}

func closeGroups(groups map[uint32]*subBatch) {
	for _, g := range groups {
		if g.results != nil {
			g.results.close()
		}
	}
}

// writeBatch writes one line per operation, and the last line.
func writeBatch(out *httpio.Stream, items []httpio.BatchItem, owner []*subBatch) {
	for i := range items {
		result := owner[i].resultOf(i, &items[i])
		if out.Result(&result) != nil {
			return // the client has disconnected
		}
	}
	_ = out.End(wire.End{Complete: true, Count: len(items)})
}

// resultOf returns the result of operation i of the batch. g may be nil if item has an error.
func (g *subBatch) resultOf(i int, item *httpio.BatchItem) wire.BatchResult {
	if item.Err != nil {
		return resultFor(&item.Request, httpio.FailedResult(i, item.Err))
	}
	result := g.take(item.Request.Operation)
	result.Index = i
	return resultFor(&item.Request, result)
}

// take reads the group's next result, and returns it as the client gets it.
func (g *subBatch) take(op kv.Operation) wire.BatchResult {
	var result wire.BatchResult
	if g.err == nil {
		result, g.err = g.results.next()
	}
	if g.err != nil { // the results that follow are missing, too
		return httpio.FailedResult(0, missingResult(op, g.err))
	}
	g.taken++
	if g.taken == len(g.items) {
		g.results.drain()
	}
	if result.IsForAnotherReplica() {
		// The order of operations forbids to send this one again: see repeatable.
		return httpio.FailedResult(0, wire.Errorf(wire.CodeNoLeader, "the leader of shard %d, or the shard of this key, changed in the middle of the batch: send this operation again", g.shard))
	}
	return result
}

// missingResult is the error of an operation whose result did not come. A get has changed nothing,
// whatever became of the batch.
func missingResult(op kv.Operation, err error) error {
	err = finalError(err)
	if failed := wire.AsError(err); op.Reads() && failed.Outcome() == wire.Unknown {
		return wire.Errorf(wire.CodeUnreachable, "the value did not come (%s): try again", failed.Detail)
	}
	return err
}
