package replica

import (
	"bufio"
	"context"
	"net/http"
	"time"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// PathWrites takes the writes that a router forwards. The request is a stream of ForwardedWrite.
// The reply begins at once, and is a stream of ForwardedResult in the same order.
const PathWrites = "/v1/shard/write-stream"

const (
	// WriteStreamIdle is how long a router keeps a stream without writes. A replica waits
	// longer: a write that is on its way when it closes the stream would be unknown.
	WriteStreamIdle = 10 * time.Second
	// maxUnanswered writes of a stream are under way at most. The next ones are not read yet.
	maxUnanswered = 4096
)

// streamedWrite is a write of a stream that waits for its result.
type streamedWrite struct {
	proposal *controller.Proposal // nil: it was not started
	arrived  time.Time
}

// Reply is what the replica of this shard and node would have replied to the request alone.
func (f *ForwardedResult) Reply(req *kv.Request, node string, shard uint32) *kv.Reply {
	reply := kv.WriteReply(req, store.Result{Code: f.Code, Revision: f.Revision, Replayed: f.Replayed})
	reply.Receipt = kv.Receipt{Node: node, Shard: store.Shard(shard), Epoch: f.Epoch, Term: f.Term, Index: f.Index, Consistency: writeConsistency}
	return &reply
}

// serveWrites starts the writes of a stream. A second goroutine sends their results.
func (r *Replica) serveWrites(w http.ResponseWriter, req *http.Request) {
	control := http.NewResponseController(w)
	err := httpio.Allow(w, req, http.MethodPost)
	if err == nil {
		err = control.EnableFullDuplex()
	}
	if err != nil {
		httpio.Fail(w, err)
		return
	}
	started, answered := make(chan streamedWrite, maxUnanswered), make(chan struct{})
	go func() {
		defer close(answered)
		r.answerWrites(req.Context(), w, started)
	}()
	defer func() {
		close(started)
		<-answered
	}()
	for frames, extended := bufio.NewReaderSize(req.Body, FrameReaderBytes), (time.Time{}); ; {
		if time.Since(extended) > time.Second {
			extended = time.Now()
			_ = control.SetReadDeadline(extended.Add(2*WriteStreamIdle + r.opt.RequestTimeout)) // else the read fails
		}
		write, err := ReadForwardedWrite(frames)
		if err != nil {
			return // the router takes all writes without a result as unknown
		}
		next := streamedWrite{arrived: time.Now()}
		if command, valid := r.forwardedCommand(&write); valid && !r.controller.IsNoOp(&command) {
			next.proposal = r.controller.Start(command)
		}
		started <- next
	}
}

// answerWrites sends what it has before it waits, so that the results of one log entry share a
// packet. If the connection fails, ctx ends.
func (r *Replica) answerWrites(ctx context.Context, w http.ResponseWriter, started <-chan streamedWrite) {
	control := http.NewResponseController(w)
	w.Header().Set("Content-Type", "application/octet-stream")
	_ = control.Flush()
	var frame []byte
	for write := range started {
		var result ForwardedResult
		if write.proposal == nil || write.proposal.HasEnded() {
			result = r.awaitForwarded(ctx, write.proposal)
		} else {
			_ = control.Flush()
			bounded, cancel := context.WithDeadline(ctx, write.arrived.Add(r.opt.RequestTimeout))
			result = r.awaitForwarded(bounded, write.proposal)
			cancel()
		}
		frame = result.AppendFrame(frame[:0])
		_, _ = w.Write(frame)
		if len(started) == 0 {
			_ = control.Flush()
		}
		r.countForwarded(&result, write.arrived)
	}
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

// countForwarded leaves out a write that will come again alone.
func (r *Replica) countForwarded(result *ForwardedResult, arrived time.Time) {
	switch {
	case result.Err != nil:
		r.metrics.observe("writes", string(result.Err.Outcome()), string(result.Err.Code), arrived)
	case !result.SendAlone:
		r.metrics.observe("writes", string(wire.Applied), "ok", arrived)
	}
}
