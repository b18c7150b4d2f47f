package httpio

import (
	"net/http"
	"strconv"
	"time"

	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// Reply is the result of a Request that a replica has carried out or refused for good.
type Reply struct {
	Status   int
	Outcome  wire.Outcome
	Code     wire.Code // of the problem body; "" when there is none
	Detail   string
	Revision store.Revision // the tag; on precondition-failed the key's present revision
	Value    []byte         // get and head with 200; shared with the store: read only. Increment: the sum
	// ExpiresIn is how long the key lives, if it expires and the reply says that it is there; else
	// 0.
	ExpiresIn time.Duration
	ExpiresAt time.Time // its deadline, if it has one
	Replayed  bool
	Receipt   Receipt

	// TrackValue, if not nil, is called before a large value is sent, and what it returns
	// afterwards.
	TrackValue func(w http.ResponseWriter, size int64) (sent func())
}

// Problem is the reply's problem body. The outcome is that of the reply and not that of the code: a
// read that finds no key was carried out.
func (p *Reply) Problem() wire.Problem {
	problem := wire.NewProblem(p.Code, p.Detail)
	problem.Outcome = p.Outcome
	if p.Code == wire.CodePreconditionFailed {
		problem.Revision = uint64(p.Revision)
	}
	return problem
}

// Values that many replies share. Nobody changes a header's value list in place.
var (
	octetStream = []string{"application/octet-stream"}
	plainText   = []string{"text/plain" + wire.CharsetUTF8}
	zeroLength  = []string{"0"}
	trueValue   = []string{"true"}
	bytesUnit   = []string{"bytes"}
	outcomes    = map[wire.Outcome][]string{wire.Applied: {string(wire.Applied)}, wire.NotApplied: {string(wire.NotApplied)}, wire.Unknown: {string(wire.Unknown)}}
)

// Write sends the reply to req.
func (p *Reply) Write(w http.ResponseWriter, req *Request) {
	h, op := w.Header(), req.Operation
	if p.Replayed {
		h[wire.HeaderReplayed] = trueValue
	}
	if p.Code != "" {
		p.Receipt.WriteHeaders(h, req.Session)
		p.Problem().Write(w)
		return
	}
	h[wire.HeaderOutcome] = outcomes[p.Outcome]
	p.writeSuccess(h, op, req.Session)
	if op != Get && op != Increment || p.Status != http.StatusOK {
		w.WriteHeader(p.Status)
		return
	}
	if p.TrackValue != nil && len(p.Value) > bufferedBytes {
		sent := p.TrackValue(w, int64(len(p.Value)))
		defer sent()
	}
	p.writeValue(w, req)
}

// writeValue sends the value, or the part of it that was asked for.
func (p *Reply) writeValue(w http.ResponseWriter, req *Request) {
	if req.Range != "" && len(p.Value) > 0 { // an empty value has no parts: it is sent as it is
		p.writePart(w, req)
		return
	}
	w.WriteHeader(p.Status)
	_ = WriteBody(w, p.Value) // an error means that the client has disconnected
}

// writeSuccess sets all headers of a reply that has no problem body.
func (p *Reply) writeSuccess(h http.Header, op Operation, session Session) {
	var scratch [192]byte
	var f headerValues
	text := p.Receipt.format(scratch[:0], &f, session)
	if p.Revision != 0 && p.Status != http.StatusNoContent {
		text = strconv.AppendUint(append(text, '"'), uint64(p.Revision), 10)
		text = f.cut(append(text, '"'))
	}
	tag := f.n
	// net/http gives the length of what it holds back, without a header here
	long := op == Head || len(p.Value) > bufferedBytes
	if long {
		text = f.uint(text, uint64(len(p.Value)))
	}
	values := f.values(text, 2)
	p.Receipt.setHeaders(h, values)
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
	case op.Reads() && p.Status == http.StatusOK:
		h["Content-Type"] = octetStream
		if long {
			h["Accept-Ranges"] = bytesUnit
			h["Content-Length"] = single(values, tag)
		}
	case op == Increment:
		h["Content-Type"] = plainText
	case p.Status != http.StatusNoContent && p.Status != http.StatusNotModified:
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
