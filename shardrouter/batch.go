package shardrouter

import (
	"cmp"
	"context"
	"errors"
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
	owner  []*shardBatch // the group of each item; nil for an item that was refused beforehand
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
			if item.Err = cmp.Or(err, b.admitToAutoBatch(shard)); item.Err != nil {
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

// admitToAutoBatch returns an error if an operation for shard cannot be part of the auto-batch. All
// operations of an auto-batch must belong to one shard, so that none waits for another shard.
func (b *batch) admitToAutoBatch(shard wire.Shard) error {
	switch {
	case len(b.groups) == 0:
	case shard != b.groups[0].shard:
		return kv.SendAlone("the key belongs to a different shard than the first key of the auto-batch")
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
	results kv.Results  // if one attempt answered everything; streamed to the client as they arrive
	kept    []kv.Result // if several attempts were needed; collected in memory
	err     error       // if all operations failed with the same error

	refused []int // indexes into kept of the refused operations that the next leader may accept
}

// run executes the operations at a replica that it chooses by the same rules as for a single read
// or write. So a write is sent again only after proof that it was not applied.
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
	for _, i := range g.refused { // refused is empty if err is nil
		g.kept[i].Err = err
	}
	g.resendMoved(ctx, shards)
}

// attempt sends the operations to one replica; on a retry it sends only those that were refused. If
// the replica refuses some operations that the next leader may accept, attempt returns a
// "misdirected" error, so that Shards.Write retries.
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
	if g.options.Auto || (g.kept == nil && !results.Incomplete()) {
		g.results = results
		return nil
	}
	if g.keep(results); len(g.refused) > 0 {
		return &wire.Error{Code: wire.CodeMisdirected, Detail: "the replica lost leadership in the middle of a batch"}
	}
	return nil
}

// keep stores the results of an attempt in g.kept, and sets g.refused to the operations that should
// be sent to the next leader.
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
		_, broken = errors.AsType[*kv.TransportError](g.kept[i].Err)
	}
	g.refused = slices.DeleteFunc(repeatable(g.requests, g.kept), func(i int) bool {
		return broken || wire.AsError(g.kept[i].Err).Code != wire.CodeMisdirected
	})
}

// resendMoved sends the operations whose keys have moved to another shard again, as a new batch.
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
		return // the operations keep their refusals as their results
	}
	defer results.Close()
	for _, i := range positions {
		g.kept[i].Reply, g.kept[i].Err = results.Next()
	}
}

// repeatable returns the indexes of the operations that may now be sent to another replica. The
// result of each proves that it was not applied. Even so, the following operations must not be
// repeated:
//
//   - An operation that is followed by an executed operation on the same key, because repeating it
//     would change their order.
//   - A write that follows a write of the same writer that was not applied and is not repeated
//     here, or whose outcome is unknown. The client may send that earlier write again, and it could
//     not be executed after a write with a higher number.
func repeatable(requests []*kv.Request, results []kv.Result) (positions []int) {
	executed := map[string]int{} // for each key, the index of its last operation that had a final result
	for i := range results {
		if !kv.IsForAnotherReplica(results[i].Err) {
			executed[string(requests[i].Key)] = i
		}
	}
	mayComeLater := map[uint64]bool{} // by writer
	for i, req := range requests {
		outcome, err := results[i].Reply.Outcome, results[i].Err
		if err != nil {
			outcome = wire.AsError(kv.FinalError(err)).Outcome()
		}
		if kv.IsForAnotherReplica(err) && executed[string(req.Key)] <= i && !mayComeLater[req.WriteID.Writer] {
			positions = append(positions, i)
		} else if outcome != wire.Applied && !req.WriteID.IsZero() {
			mayComeLater[req.WriteID.Writer] = true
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
	case req.Operation.Reads() && failed.Outcome() == wire.Unknown:
		// a read has no effect, so its outcome is never unknown
		return wire.Errorf(wire.CodeUnreachable, "the value was not received (%s): try again", failed.Detail)
	case g.options.Auto && g.err == nil && (kv.IsForAnotherReplica(failed) || afterWrite(failed) == writeRetriable):
		// If the router retried this operation, the other results would have to wait for it.
		return kv.SendAlone("the leader, or the shard of the key, is changing")
	case kv.IsForAnotherReplica(failed): // repeatable did not allow the router to send it again
		return wire.Errorf(wire.CodeNoLeader, "the leader of shard %d, or the shard of this key, "+
			"changed in the middle of the batch: send this operation again", g.shard)
	}
	return failed
}
