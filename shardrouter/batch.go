package shardrouter

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
)

// Batch implements kv.Service.
func (r *Router) Batch(ctx context.Context, items []kv.BatchItem, o kv.BatchOptions) (kv.Results, error) {
	o.AttemptTimeout = r.cfg.ReadAttempt
	ctx, cancel := context.WithTimeout(ctx, r.cfg.RequestTimeout)
	defer cancel()
	return runBatch(ctx, r.shards, items, o)
}

// batch implements kv.Results. It merges the results of several shards.
type batch struct {
	items  []kv.BatchItem
	groups []*shardBatch
	owner  []*shardBatch // of each item; nil if it has an error
	next   int
}

// runBatch groups the operations by shard, and runs the groups at the same time.
func runBatch(ctx context.Context, shards *Shards, items []kv.BatchItem, o kv.BatchOptions) (kv.Results, error) {
	b := &batch{items: items, owner: make([]*shardBatch, len(items))}
	if err := b.group(shards.dir.Routing(), o); err != nil {
		return nil, err
	}
	var running sync.WaitGroup
	for i, g := range b.groups {
		if i < len(b.groups)-1 {
			running.Go(func() { g.run(ctx, shards) })
		} else {
			g.run(ctx, shards)
		}
	}
	running.Wait()
	return b, nil
}

func (b *batch) group(routing *kv.Routing, o kv.BatchOptions) error {
	byShard := map[wire.Shard]*shardBatch{}
	for i := range b.items {
		item := &b.items[i]
		if item.Err != nil {
			continue
		}
		shard, err := routing.ShardOf(item.Request.Key)
		if o.Auto {
			if item.Err = cmp.Or(err, b.admitToAutoBatch(&item.Request, shard)); item.Err != nil {
				continue
			}
		} else if err != nil {
			return err
		}
		g := byShard[shard]
		if g == nil {
			g = &shardBatch{shard: shard, options: o}
			byShard[shard], b.groups = g, append(b.groups, g)
		}
		g.requests, b.owner[i] = append(g.requests, &item.Request), g
	}
	return nil
}

// admitToAutoBatch allows one group only, so that no operation waits for another shard.
func (b *batch) admitToAutoBatch(req *kv.Request, shard wire.Shard) error {
	switch {
	case req.IdempotencyNumber > 0:
		return wire.Invalid("an auto-batch has no order, so it takes no idempotency_number: leave out %s", wire.AutoBatchQuery)
	case len(b.groups) == 0:
	case shard != b.groups[0].shard:
		return kv.SendAlone("the key is of another shard than the first one")
	case len(b.groups[0].requests) == kv.MaxAutoBatch:
		return kv.SendAlone("the auto-batch is too long")
	}
	return nil
}

func (b *batch) Next() (kv.Reply, error) {
	item, g := &b.items[b.next], b.owner[b.next]
	b.next++
	if g == nil {
		return kv.Reply{}, item.Err
	}
	reply, err := g.next()
	if err != nil {
		err = g.finalError(&item.Request, err)
	}
	return reply, err
}

func (b *batch) Close() {
	for _, g := range b.groups {
		if g.results != nil {
			g.results.Close()
		}
	}
}

// shardBatch has the operations of a batch that belong to one shard, in their order.
type shardBatch struct {
	shard    wire.Shard
	options  kv.BatchOptions
	requests []*kv.Request

	// After run, exactly one of these is set.
	results kv.Results  // of one attempt; they go to the client as they come
	kept    []kv.Result // of several attempts
	err     error       // of all operations

	refused []int // with kept: positions of the operations that the next leader may accept
}

// run finds a replica by the rules of a single read or write. So a write is sent again only after
// proof that it was not applied.
func (g *shardBatch) run(ctx context.Context, shards *Shards) {
	if g.options.Auto && !kv.HasWrites(g.requests) {
		g.err = shards.Read(ctx, g.shard, g.attempt)
		return
	}
	err := shards.Write(ctx, g.shard, g.attempt)
	if g.kept == nil {
		g.err = err
		return
	}
	for _, i := range g.refused { // there are none without an error
		g.kept[i].Err = err
	}
	g.resendMoved(ctx, shards)
}

// attempt sends the operations, or those that are left. If the replica refused some that the next
// leader may accept, it returns a refusal.
func (g *shardBatch) attempt(ctx context.Context, to kv.Target) error {
	requests := g.requests
	if g.kept != nil {
		requests = make([]*kv.Request, len(g.refused))
		for n, i := range g.refused {
			requests[n] = g.requests[i]
		}
	}
	results, err := to.Replica.ExecuteBatch(ctx, requests, g.options)
	if err != nil {
		return err
	}
	if g.options.Auto || g.kept == nil && !results.Incomplete() {
		g.results = results
		return nil
	}
	if g.keep(results); len(g.refused) > 0 {
		return &wire.Error{Code: wire.CodeMisdirected, Detail: "the replica lost leadership in the middle of a batch"}
	}
	return nil
}

// keep reads the results of an attempt that did not answer everything.
func (g *shardBatch) keep(results kv.Results) {
	defer results.Close()
	if g.kept == nil {
		g.kept = make([]kv.Result, len(g.requests))
		for i := range g.requests {
			g.refused = append(g.refused, i)
		}
	}
	broken := false
	for _, i := range g.refused {
		g.kept[i].Reply, g.kept[i].Err = results.Next()
		_, broken = g.kept[i].Err.(*kv.TransportError)
	}
	g.refused = slices.DeleteFunc(repeatable(g.requests, g.kept), func(i int) bool {
		return broken || wire.AsError(g.kept[i].Err).Code != wire.CodeMisdirected
	})
}

// resendMoved makes a new batch of the operations whose keys another shard has now.
func (g *shardBatch) resendMoved(ctx context.Context, shards *Shards) {
	var moved []kv.BatchItem
	var positions []int
	for _, i := range repeatable(g.requests, g.kept) {
		if shards.followMove(ctx, g.shard, g.requests[i].Key, g.kept[i].Err) {
			moved, positions = append(moved, kv.BatchItem{Request: *g.requests[i]}), append(positions, i)
		}
	}
	results, err := runBatch(ctx, shards, moved, g.options)
	if err != nil {
		return // they stay refused
	}
	defer results.Close()
	for _, i := range positions {
		g.kept[i].Reply, g.kept[i].Err = results.Next()
	}
}

// repeatable returns the positions of the operations that another replica may execute now. The
// result of each proves that it was not applied. Left out are:
//
//   - an operation after which another one on the same key was executed: the order would change
//   - a write with an idempotency key after one whose outcome is unknown. If that one is lost, the
//     client will repeat it, and its sequence number would make it look like a duplicate.
//   - for the same reason, such a write after one with a sequence number that was refused here
func repeatable(requests []*kv.Request, results []kv.Result) (positions []int) {
	executed := map[string]int{} // the last position of each key
	for i := range results {
		if !kv.IsForAnotherReplica(results[i].Err) {
			executed[string(requests[i].Key)] = i
		}
	}
	mayComeLater := false
	for i, req := range requests {
		outcome, err := results[i].Reply.Outcome, results[i].Err
		if err != nil {
			outcome = wire.AsError(kv.FinalError(err)).Outcome()
		}
		if kv.IsForAnotherReplica(err) && executed[string(req.Key)] <= i && !(req.IdempotencyKey != "" && mayComeLater) {
			positions = append(positions, i)
		} else if outcome == wire.Unknown || outcome == wire.NotApplied && req.IdempotencyNumber > 0 {
			mayComeLater = true
		}
	}
	return positions
}

func (g *shardBatch) next() (kv.Reply, error) {
	if g.err != nil {
		return kv.Reply{}, g.err
	}
	if g.results != nil {
		return g.results.Next()
	}
	result := &g.kept[0]
	g.kept = g.kept[1:]
	return result.Reply, result.Err
}

// finalError is the error of an operation as the client gets it.
func (g *shardBatch) finalError(req *kv.Request, err error) error {
	failed := wire.AsError(kv.FinalError(err))
	switch {
	case req.Operation.Reads() && failed.Outcome() == wire.Unknown: // a get has changed nothing
		return wire.Errorf(wire.CodeUnreachable, "the value did not come (%s): try again", failed.Detail)
	case g.options.Auto && g.err == nil && (kv.IsForAnotherReplica(failed) || afterWrite(failed) == writeRetriable):
		// If the router repeated it, the other results would wait for that.
		return kv.SendAlone("the leader, or the shard of the key, is changing")
	case kv.IsForAnotherReplica(failed): // and repeatable has left it out
		return wire.Errorf(wire.CodeNoLeader, "the leader of shard %d, or the shard of this key, changed in the middle of the batch: send this operation again", g.shard)
	}
	return failed
}
