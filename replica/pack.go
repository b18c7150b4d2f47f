package replica

import (
	"context"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// PathPack is PathBatch for a pack. It is a path of its own, so that an older release refuses it.
const PathPack = "/v1/shard/pack"

// MaxPackOperations is how many requests Pack may be given. All their writes start at once, and
// must leave room for others in the leader's queue.
const MaxPackOperations = batchWindow

// Pack is Batch for requests of different callers. They have no order, their results have receipts,
// and one that would make the others wait gets wire.CodeSendAlone. Any replica answers a pack
// without writes. patience bounds the read; 0: as long as ctx.
func (r *Replica) Pack(ctx context.Context, requests []*kv.Request, session kv.Session, patience time.Duration) (*Results, kv.Session, error) {
	hasWrites := slices.ContainsFunc(requests, func(req *kv.Request) bool { return !req.Operation.Reads() })
	if hasWrites && !r.Leads() {
		return nil, nil, r.notLeading()
	}
	first := r.controller.View()
	p := &packRun{replica: r, requests: requests, results: make([]wire.BatchResult, len(requests))}
	proposals := p.startWrites()
	if slices.Contains(proposals, nil) {
		view, read, err := r.controller.Read(ctx, controller.ReadOptions{Consistency: wire.Linearizable, MinIndex: session.Index(r.shard), Timeout: patience})
		if err != nil && !hasWrites {
			return nil, nil, err
		}
		for i, proposal := range proposals {
			if proposal == nil && err != nil {
				p.sendAlone(i, "the read of the pack failed")
			} else if proposal == nil {
				p.answerFromView(i, view, read)
			}
		}
	}
	for i, proposal := range proposals {
		if proposal != nil {
			applied, err := proposal.Wait(ctx)
			p.answerWrite(i, applied, err)
		}
	}
	return r.newResults(requests, p.results, first), p.session, nil
}

// packRun collects the results of a pack.
type packRun struct {
	replica  *Replica
	requests []*kv.Request
	results  []wire.BatchResult
	session  kv.Session
	receipt  *wire.Receipt // the last one, which the next results share if theirs is equal
}

// startWrites returns a proposal for each request; nil for gets and for writes without effect.
// Commands are not marked as batched: their idempotency keys get the room of single writes.
func (p *packRun) startWrites() []*controller.Proposal {
	proposals := make([]*controller.Proposal, len(p.requests))
	for i, req := range p.requests {
		if req.Operation.Reads() {
			continue
		}
		if command := req.Command(); !p.replica.controller.IsNoOp(&command) {
			proposals[i] = p.replica.controller.Start(command)
		}
	}
	return proposals
}

func (p *packRun) answerFromView(i int, view *store.View, read controller.ReadReceipt) {
	if _, locked := view.LockedBy(p.requests[i].Key); locked {
		p.sendAlone(i, "a transaction holds the key")
		return
	}
	if p.requests[i].Operation.Reads() {
		p.answerGet(i, view, read)
		return
	}
	command := p.requests[i].Command()
	result, noEffect := p.replica.controller.DryRun(view, &command)
	if !noEffect {
		p.sendAlone(i, "the key has just changed")
		return
	}
	p.answerWrite(i, controller.Applied{Result: result, Index: read.Index, Term: read.Term, Node: read.Node}, nil)
}

func (p *packRun) answerGet(i int, view *store.View, read controller.ReadReceipt) {
	r, req := p.replica, p.requests[i]
	if err := r.readable(view, req.Key); err != nil {
		p.results[i] = httpio.FailedResult(i, err)
		return
	}
	if view.ShowsDueRow(controller.WallClock(), req.Key) {
		p.sendAlone(i, "the key has just reached its deadline")
		return
	}
	row, found := view.Get(req.Key)
	if len(row.Value) > wire.MaxPackedValueBytes {
		p.sendAlone(i, "the value is large")
		return
	}
	reply := kv.ReadReply(req, row, found, r.readReceipt(view, read))
	r.setExpiry(&reply, row.Expires, row.Deadline)
	p.setReply(i, &reply)
}

func (p *packRun) answerWrite(i int, applied controller.Applied, err error) {
	var reply kv.Reply
	if err == nil {
		reply, err = p.replica.answerWrite(p.requests[i], applied)
	}
	switch {
	case err != nil:
		p.results[i] = httpio.FailedResult(i, err)
	case applied.Result.Code == store.Locked:
		p.sendAlone(i, "a transaction holds the key")
	default:
		p.setReply(i, &reply)
	}
}

func (p *packRun) sendAlone(i int, reason string) {
	p.results[i] = httpio.FailedResult(i, httpio.SendAlone(reason))
}

func (p *packRun) setReply(i int, reply *kv.Reply) {
	of := &reply.Receipt
	receipt := wire.Receipt{Node: of.Node, Shard: uint32(of.Shard), Epoch: uint64(of.Epoch), Term: of.Term, Index: of.Index, Consistency: of.Consistency}
	if p.receipt == nil || *p.receipt != receipt {
		p.receipt, p.session = new(receipt), p.session.With(of.Shard, of.Index)
	}
	result := httpio.BatchResult(i, p.requests[i].Operation, reply)
	result.Receipt, result.Replayed = p.receipt, reply.Replayed
	if result.ExpiresAt = reply.ExpiresAt; result.ExpiresAt.IsZero() {
		result.TTL = uint64(reply.ExpiresIn.Round(time.Millisecond).Milliseconds())
	}
	if reply.Status == kv.Deleted { // a single delete has no ETag
		result.Revision = 0
	}
	p.results[i] = result
}
