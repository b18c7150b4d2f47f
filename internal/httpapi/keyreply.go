package httpapi

import (
	"net/http"
	"strconv"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
)

// Header values that many replies share. Sharing is safe because no code modifies a header's slice
// of values in place.
var (
	octetStream = []string{"application/octet-stream"}
	plainText   = []string{"text/plain" + wire.CharsetUTF8}
	zeroLength  = []string{"0"}
	trueValue   = []string{"true"}
	applied     = []string{string(wire.Applied)}
)

// writeSuccess sets all headers of a reply that has no problem body.
func writeSuccess(h http.Header, p *kv.Reply, req *kv.Request) {
	op := req.Operation
	h[wire.HeaderOutcome] = applied
	var scratch [192]byte
	var f headerValues
	text := formatReceipt(p.Receipt, scratch[:0], &f)
	if p.Revision != 0 && p.Status != kv.Deleted {
		text = strconv.AppendUint(append(text, '"'), uint64(p.Revision), 10)
		text = f.cut(append(text, '"'))
	}
	tag := f.n
	// For a short body that fits into its buffer, net/http sets Content-Length itself.
	long := op == kv.Head || p.Size > httpio.BufferedBytes
	if long {
		text = f.uint(text, uint64(p.Size))
	}
	values := f.values(text, 2)
	setReceipt(h, p.Receipt, values)
	if p.ExpiresIn > 0 {
		h[wire.HeaderExpiresIn] = []string{strconv.FormatFloat(p.ExpiresIn.Seconds(), 'f', 3, 64)}
	}
	if !p.ExpiresAt.IsZero() {
		h[wire.HeaderExpiresAt] = []string{wire.FormatDeadline(p.ExpiresAt)}
	}
	if tag > receiptValues {
		h["Etag"] = single(values, receiptValues)
	}
	switch {
	case op.Reads() && p.Status == kv.OK:
		h["Content-Type"] = octetStream
		if long {
			h["Content-Length"] = single(values, tag)
		}
	case op == kv.Increment:
		h["Content-Type"] = plainText
	case p.Status != kv.Deleted && p.Status != kv.NotModified:
		h["Content-Length"] = zeroLength
	}
}

// statusOf is the HTTP status of a reply.
func statusOf(p *kv.Reply) int {
	if p.Code != "" {
		return wire.Codes[p.Code].Status
	}
	return [...]int{
		kv.OK:          http.StatusOK,
		kv.Created:     http.StatusCreated,
		kv.Deleted:     http.StatusNoContent,
		kv.NotModified: http.StatusNotModified,
	}[p.Status]
}

// batchResult is the reply as the i-th result line of a batch.
func batchResult(i int, op kv.Operation, p *kv.Reply) wire.BatchResult {
	result := wire.BatchResult{Index: i, Status: statusOf(p), Outcome: p.Outcome, Revision: uint64(p.Revision)}
	if p.Code != "" {
		problem := p.Problem()
		result.Problem = &problem
	} else if op == kv.Get || op == kv.Increment {
		result.Value, result.HasValue = p.Value, true
	}
	return result
}
