package httpapi

import (
	"net/http"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/auth"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
)

// keyHandlers answers requests for single keys, and batches of them.
type keyHandlers struct {
	service  kv.Service
	auth     *auth.Authorizer
	budget   *budget.Budget
	maxValue int64
	metrics  *metrics
	record   requestRecord
	streams  httpio.StreamPool // pooled, because a new buffer for each batch would create much garbage
}

// key answers /v1/kv/{key}.
func (h *keyHandlers) key(w http.ResponseWriter, httpReq *http.Request) error {
	start := time.Now()
	req, err := parseRequest(httpReq)
	if err != nil {
		if wire.AsError(err).Code == wire.CodeMethodNotAllowed {
			w.Header()["Allow"] = []string{keyMethods}
		}
		return err
	}
	// The service checks the permission too. Checking it here first keeps an unauthorized caller
	// from making the server hold a value in memory.
	if err := h.auth.CheckRequest(httpReq.Context(), &req); err != nil {
		return err
	}
	if req.Operation == kv.Put {
		held := h.budget.Holder()
		defer held.Close()
		if req.Value, err = httpio.ReadValue(w, httpReq, h.maxValue, held); err != nil {
			return err
		}
	}
	reply, err := h.service.Do(httpReq.Context(), &req)
	if err != nil {
		return err
	}
	if reply.Body != nil {
		defer reply.Body.Close()
	}
	h.metrics.countKey(req.Operation, reply.Outcome, reply.Code, start)
	h.record.noteKey(&req, start, reply.Code, reply.Detail)
	if writeReply(w, &req, &reply) != nil && reply.Body != nil {
		// Abort the connection. The reply has a Content-Length, so the client can tell that the
		// value is incomplete.
		panic(http.ErrAbortHandler)
	}
	return nil
}

// writeReply fails if the client, or the node that has the value, disconnects.
func writeReply(w http.ResponseWriter, req *kv.Request, p *kv.Reply) error {
	if p.Replayed {
		w.Header()[wire.HeaderReplayed] = trueValue
	}
	if p.Code != "" {
		writeReceipt(w, p.Receipt)
		problem := p.Problem()
		if req.IsRepeatable() && p.Code.IsTemporary() {
			problem.Outcome = wire.Unknown // see problemFor
		}
		problem.Write(w)
		return nil
	}
	writeSuccess(w.Header(), p, req)
	w.WriteHeader(statusOf(p))
	return httpio.WriteValue(w, p, p.Length(req))
}

// batch answers /v1/batch. Nothing is started before the whole request was read.
func (h *keyHandlers) batch(w http.ResponseWriter, req *http.Request) (err error) {
	var o kv.BatchOptions
	if o.Auto, err = isAutoBatch(req.URL.RawQuery); err != nil {
		return err
	}
	held := h.budget.Holder()
	defer held.Close()
	items, err := readBatch(w, req, h.maxValue, held)
	if err != nil {
		return err
	}
	start := time.Now()
	results, err := h.service.Batch(req.Context(), items, o)
	if err != nil {
		return err
	}
	defer results.Close()
	out, lines := h.streams.Get(w), resultLines{auto: o.Auto}
	defer h.streams.Put(out)
	for i := range items {
		line, code := lines.next(i, &items[i].Request, results)
		if line.Problem == nil {
			h.record.noteKey(&items[i].Request, start, "", "")
		} else if code != wire.CodeSendAlone {
			h.record.noteKey(&items[i].Request, start, code, line.Problem.Detail)
		}
		if !o.Auto {
			h.metrics.observe(time.Since(start))
		} else if code != wire.CodeSendAlone { // such an operation is counted when the client resends it on its own
			h.metrics.countKey(items[i].Request.Operation, line.Outcome, code, start)
		}
		if out.Result(&line) != nil {
			return nil // the client has disconnected
		}
	}
	_ = out.End(wire.End{Complete: true, Count: len(items)})
	return nil
}

// resultLines formats the results of a batch.
type resultLines struct {
	auto    bool
	receipt *wire.Receipt // the previous line's receipt, reused for following lines with an equal receipt
}

// next returns line i, and the code of its problem, if any.
func (l *resultLines) next(i int, req *kv.Request, results kv.Results) (line wire.BatchResult, code wire.Code) {
	if reply, err := results.Next(); err != nil {
		problem := wire.AsError(err).Problem()
		line = wire.BatchResult{Index: i, Status: problem.Status, Outcome: problem.Outcome, Problem: problem}
	} else if line = batchResult(i, req.Operation, &reply); l.auto {
		l.addHeaders(&line, &reply)
	}
	if line.Problem == nil {
		return line, ""
	}
	if req.IsRepeatable() && !req.Operation.Reads() && line.Problem.Code.IsTemporary() {
		line.Outcome, line.Problem.Outcome = wire.Unknown, wire.Unknown // see problemFor
	}
	return line, line.Problem.Code
}

// addHeaders adds to a result line the information that the reply to a single request carries in
// its headers.
func (l *resultLines) addHeaders(line *wire.BatchResult, reply *kv.Reply) {
	if l.receipt == nil || *l.receipt != reply.Receipt {
		l.receipt = new(reply.Receipt)
	}
	line.Receipt, line.Replayed = l.receipt, reply.Replayed
	if line.ExpiresAt = reply.ExpiresAt; line.ExpiresAt.IsZero() {
		line.TTL = uint64(reply.ExpiresIn.Round(time.Millisecond).Milliseconds())
	}
	if reply.Status == kv.Deleted { // a single delete has no ETag
		line.Revision = 0
	}
}
