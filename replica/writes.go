package replica

import (
	"context"
	"net/http"

	"github.com/kvorum/kvorum/httpapi"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// PathWrites takes the writes of several clients, which a router forwards in one request: a JSON
// list of ForwardedWrite. The reply is a list of ForwardedResult, in the same order.
const PathWrites = "/v1/shard/writes"

// ForwardedWrite is a put or a delete. Its names in JSON are short, as decoding takes most of the
// time.
type ForwardedWrite struct {
	Delete         bool            `json:"d,omitempty"`
	Key            []byte          `json:"k"`
	Value          []byte          `json:"v,omitempty"`
	Condition      store.Condition `json:"c,omitempty"`
	Revision       store.Revision  `json:"r,omitempty"`
	IdempotencyKey string          `json:"i,omitempty"`
}

// ForwardedWriteOf returns a request as PathWrites takes it. ok is false for all other requests.
func ForwardedWriteOf(req *httpapi.Request) (w ForwardedWrite, ok bool) {
	w = ForwardedWrite{req.Operation == httpapi.Delete, req.Key, req.Value, req.Condition, req.Revision, req.IdempotencyKey}
	return w, (w.Delete || req.Operation == httpapi.Put) && !req.NeedsRead && req.TTL == 0
}

// EncodedBytes is an upper bound of the write's size in JSON.
func (w *ForwardedWrite) EncodedBytes() int {
	return (len(w.Key)+len(w.Value))*4/3 + 6*len(w.IdempotencyKey) + 80
}

// ForwardedResult says what became of one ForwardedWrite.
type ForwardedResult struct {
	// SendAlone proves that the write was not applied. It needs a request of its own, because it
	// would make the others wait, or because it is refused and the reply must say why.
	SendAlone bool        `json:"alone,omitempty"`
	Err       *wire.Error `json:"error,omitempty"`

	// Without one of those: the result of the state machine.
	Code     store.Code     `json:"c"`
	Revision store.Revision `json:"r,omitempty"`
	Replayed bool           `json:"p,omitempty"`
	Epoch    store.Epoch    `json:"e"`
	Term     uint64         `json:"t"`
	Index    uint64         `json:"i"`
}

// Reply is what the replica of this shard and node would have replied to the request alone.
func (f *ForwardedResult) Reply(req *httpapi.Request, node string, shard uint32) *httpapi.Reply {
	reply := writeReply(req, store.Result{Code: f.Code, Revision: f.Revision, Replayed: f.Replayed})
	reply.Receipt = httpapi.Receipt{Node: node, Shard: store.Shard(shard), Epoch: f.Epoch, Term: f.Term, Index: f.Index, Consistency: writeConsistency}
	return reply
}

func (r *Replica) writesHandler() http.Handler {
	return posted(r, "writes", func(ctx context.Context, writes []ForwardedWrite) (any, error) {
		proposals := make([]*controller.Proposal, len(writes))
		for i := range writes {
			if command, valid := r.forwardedCommand(&writes[i]); valid && !r.controller.NoEffect(&command) {
				proposals[i] = r.controller.Start(command)
			}
		}
		results := make([]ForwardedResult, len(writes))
		for i, proposal := range proposals {
			results[i] = r.awaitForwarded(ctx, proposal)
		}
		return results, nil
	})
}

// forwardedCommand checks a write. An invalid command in the log would stop all replicas.
func (r *Replica) forwardedCommand(w *ForwardedWrite) (command store.Command, valid bool) {
	command = store.Command{Kind: store.CommandPut, Key: w.Key, Value: w.Value, Condition: w.Condition, Revision: w.Revision, IdempotencyKey: w.IdempotencyKey}
	if w.Delete {
		command.Kind, command.Value = store.CommandDelete, nil
	}
	switch w.Condition {
	case store.Always, store.IfAbsent, store.IfPresent:
		valid = w.Revision == 0
	case store.IfRevision:
		valid = w.Revision != 0
	}
	valid = valid && len(w.Key) > 0 && len(w.Key) <= wire.MaxKeyBytes && int64(len(w.Value)) <= r.opt.MaxValueBytes
	return command, valid && (w.IdempotencyKey == "" || wire.CheckIdempotencyKey(w.IdempotencyKey) == nil)
}

// awaitForwarded waits for a write. proposal is nil if it was not started.
func (r *Replica) awaitForwarded(ctx context.Context, proposal *controller.Proposal) ForwardedResult {
	if proposal == nil {
		return ForwardedResult{SendAlone: true}
	}
	applied, err := proposal.Wait(ctx)
	if err == nil {
		err = r.notForShard(applied.Result)
	}
	if err != nil {
		return ForwardedResult{Err: wire.AsError(err)}
	}
	result, receipt := applied.Result, r.writeReceipt(applied)
	return ForwardedResult{
		SendAlone: result.Code == store.Locked,
		Code:      result.Code, Revision: result.Revision, Replayed: result.Replayed,
		Epoch: receipt.Epoch, Term: receipt.Term, Index: receipt.Index,
	}
}
