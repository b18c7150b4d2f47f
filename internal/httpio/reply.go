package httpio

import (
	"net/http"
	"strconv"

	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/wire"
)

// Values that many replies share. Nobody changes a header's value list in place.
var (
	octetStream = []string{"application/octet-stream"}
	plainText   = []string{"text/plain" + wire.CharsetUTF8}
	zeroLength  = []string{"0"}
	trueValue   = []string{"true"}
	bytesUnit   = []string{"bytes"}
	outcomes    = map[wire.Outcome][]string{wire.Applied: {string(wire.Applied)}, wire.NotApplied: {string(wire.NotApplied)}, wire.Unknown: {string(wire.Unknown)}}
)

// WriteReply sends the reply to req.
func WriteReply(w http.ResponseWriter, p *kv.Reply, req *kv.Request) {
	h, op := w.Header(), req.Operation
	if p.Replayed {
		h[wire.HeaderReplayed] = trueValue
	}
	if p.Code != "" {
		WriteReceipt(h, p.Receipt, req.Session)
		p.Problem().Write(w)
		return
	}
	h[wire.HeaderOutcome] = outcomes[p.Outcome]
	writeSuccess(h, p, op, req.Session)
	if op != kv.Get && op != kv.Increment || p.Status != kv.OK {
		w.WriteHeader(Status(p))
		return
	}
	if p.TrackValue != nil && len(p.Value) > bufferedBytes {
		sent := p.TrackValue(http.NewResponseController(w), int64(len(p.Value)))
		defer sent()
	}
	writeValue(w, p, req)
}

// writeValue sends the value, or the part of it that was asked for.
func writeValue(w http.ResponseWriter, p *kv.Reply, req *kv.Request) {
	if req.Range != "" && len(p.Value) > 0 { // an empty value has no parts: it is sent as it is
		writePart(w, p, req)
		return
	}
	w.WriteHeader(Status(p))
	_ = WriteBody(w, p.Value) // an error means that the client has disconnected
}

// writeSuccess sets all headers of a reply that has no problem body.
func writeSuccess(h http.Header, p *kv.Reply, op kv.Operation, session kv.Session) {
	var scratch [192]byte
	var f headerValues
	text := formatReceipt(p.Receipt, scratch[:0], &f, session)
	if p.Revision != 0 && p.Status != kv.Deleted {
		text = strconv.AppendUint(append(text, '"'), uint64(p.Revision), 10)
		text = f.cut(append(text, '"'))
	}
	tag := f.n
	// net/http gives the length of what it holds back, without a header here
	long := op == kv.Head || len(p.Value) > bufferedBytes
	if long {
		text = f.uint(text, uint64(len(p.Value)))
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
			h["Accept-Ranges"] = bytesUnit
			h["Content-Length"] = single(values, tag)
		}
	case op == kv.Increment:
		h["Content-Type"] = plainText
	case p.Status != kv.Deleted && p.Status != kv.NotModified:
		h["Content-Length"] = zeroLength
	}
}

// Fail replies with the problem body of an error. If the error names the leader, a header tells the
// other node.
func Fail(w http.ResponseWriter, err error) {
	failure := wire.AsError(err)
	h := w.Header()
	if failure.Leader != "" {
		h[wire.HeaderLeader] = []string{failure.Leader}
	}
	if failure.MovedTo != 0 {
		h[wire.HeaderMovedTo] = []string{strconv.FormatUint(uint64(failure.MovedTo), 10)}
	}
	failure.Problem().Write(w)
}

// Status is the HTTP status of a reply.
func Status(p *kv.Reply) int {
	if p.Code != "" {
		return wire.Codes[p.Code].Status
	}
	return [...]int{kv.OK: http.StatusOK, kv.Created: http.StatusCreated, kv.Deleted: http.StatusNoContent, kv.NotModified: http.StatusNotModified}[p.Status]
}
