package shardrouter

import (
	"context"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/wire"
)

// sendGroup makes one attempt at a group, or at what is left of it. If the replica refused some of
// the operations, and the next leader may accept them, it returns a refusal.
func (r *Router) sendGroup(ctx context.Context, to target, g *subBatch) (kv.Session, error) {
	items := g.items
	if g.known != nil {
		items = make([]*httpio.BatchItem, len(g.refused))
		for n, i := range g.refused {
			items[n] = g.items[i]
		}
	}
	results, seen, err := r.batchAt(ctx, to, items)
	switch {
	case err != nil:
		return nil, err
	case g.known == nil && !results.incomplete():
		g.results = results // they go to the client as they come
		return seen, nil
	}
	g.keep(results)
	if len(g.refused) > 0 {
		return seen, &wire.Error{Code: wire.CodeMisdirected, Detail: "the replica lost leadership in the middle of a batch"}
	}
	return seen, nil
}

func (r *Router) batchAt(ctx context.Context, to target, items []*httpio.BatchItem) (resultSource, kv.Session, error) {
	if to.local != nil {
		return batchLocally(ctx, to.local, items)
	}
	return r.openResults(ctx, to, batchCall(items))
}

// keep takes in the results of an attempt that did not answer everything.
func (g *subBatch) keep(results resultSource) {
	defer results.close()
	if g.known == nil {
		g.known = make([]wire.BatchResult, len(g.items))
		for i := range g.items {
			g.refused = append(g.refused, i)
		}
	}
	sent := g.refused
	g.refused = nil
	for n, i := range sent {
		result, err := results.next()
		if err != nil { // operations whose results are missing may have been carried out
			g.fail(sent[n:], err)
			return
		}
		g.known[i] = result
	}
	results.drain()
	for _, i := range repeatable(g.items, g.known) {
		if g.known[i].Problem.Code == wire.CodeMisdirected {
			g.refused = append(g.refused, i)
		}
	}
}

// fail gives an error to operations that have no result.
func (g *subBatch) fail(positions []int, err error) {
	for _, i := range positions {
		g.known[i] = httpio.FailedResult(0, missingResult(g.items[i].Request.Operation, err))
	}
}

// followMoves sends operations that were refused because another shard has their slots now to that
// shard, in their order.
func (r *Router) followMoves(ctx context.Context, g *subBatch) (seen kv.Session) {
	moved := map[uint32]*subBatch{}
	for _, i := range repeatable(g.items, g.known) {
		problem := g.known[i].Problem
		if problem.Code != wire.CodeSlotMoved {
			continue
		}
		r.learnMove(g.shard, r.routing().function.Slot(g.items[i].Request.Key), problem.MovedTo)
		to := moved[problem.MovedTo]
		if to == nil {
			to = &subBatch{shard: problem.MovedTo}
			moved[problem.MovedTo] = to
		}
		to.items, to.at = append(to.items, g.items[i]), append(to.at, i)
	}
	seen = r.runGroups(ctx, moved)
	defer closeGroups(moved)
	for _, to := range moved {
		for j, i := range to.at {
			g.known[i] = to.take(to.items[j].Request.Operation)
		}
	}
	return seen
}

// repeatable returns the positions of the operations that another replica may carry out now. The
// result of each proves that it was not applied. Left out are:
//
//   - an operation after which another one on the same key was carried out: the order would change
//   - a numbered write after one whose outcome is unknown. If that one is lost, the client will
//     repeat it, and it would be taken for a duplicate.
func repeatable(items []*httpio.BatchItem, results []wire.BatchResult) []int {
	carriedOut := map[string]int{} // the last position of each key
	for i, result := range results {
		if !result.IsForAnotherReplica() {
			carriedOut[string(items[i].Request.Key)] = i
		}
	}
	var positions []int
	isUnknown := false
	for i, result := range results {
		isUnknown = isUnknown || result.Outcome == wire.Unknown
		last, has := carriedOut[string(items[i].Request.Key)]
		isNumbered := items[i].Request.IdempotencyKey != ""
		if result.IsForAnotherReplica() && (!has || last < i) && !(isNumbered && isUnknown) {
			positions = append(positions, i)
		}
	}
	return positions
}

// knownResults are results that were read before.
type knownResults struct{ left []wire.BatchResult }

func (s *knownResults) next() (wire.BatchResult, error) {
	result := s.left[0]
	s.left = s.left[1:]
	return result, nil
}

func (s *knownResults) incomplete() bool { return false }
func (s *knownResults) drain()           {}
func (s *knownResults) close()           {}
