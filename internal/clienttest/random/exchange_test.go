package random

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

type requestKind int

const (
	otherRequest requestKind = iota // a probe, a listing or the slot table
	keyRequest
	batchRequest
	autoBatchRequest
	transactionRequest
	deletePrefixRequest
	watchRequest
)

// exchange is one HTTP request that the front end has seen, with the fate of its reply.
type exchange struct {
	request  *http.Request
	body     []byte
	kind     requestKind
	attempts []*attempt // one for each line of a batch; otherwise at most one
	fault    fault
	arrived  time.Duration
	received time.Duration // when the client had read the whole reply; 0: never
}

// attempt is one operation in one request.
type attempt struct {
	exchange       *exchange
	signature      string // what the request asks for, without the write id
	key            string // the first key
	isWrite        bool
	writeID        wire.WriteID
	idempotencyKey string
	line           []byte                  // of a batch
	transaction    wire.TransactionRequest // of a transaction

	executed   time.Duration // when the node answered; 0: never
	answer     answer        // of the node, or the refusal of the front end
	retryAfter time.Duration
}

// identity returns what lets the node recognize a repetition, or "".
func (a *attempt) identity() string {
	if a.writeID.IsZero() {
		return a.idempotencyKey
	}
	return a.writeID.String()
}

func (a *attempt) isApplied() bool { return a.executed != 0 && a.answer.code == "" }

func (a *attempt) String() string {
	e := a.exchange
	return fmt.Sprintf("arrived %v at %s as %s %s with the id %q, executed %v, answer %v, received %v, fault %+v",
		e.arrived, e.request.Host, e.request.Method, e.request.URL, a.identity(), a.executed, a.answer, e.received,
		e.fault)
}

// answer is the result of an operation, as far as a caller can see it.
type answer struct {
	code              wire.Code // "" for a success
	revision          uint64
	value             string
	created, replayed bool
	ttl               time.Duration // 0 if the key has a deadline
	deadline          int64         // in milliseconds since 1970, or 0
	receipt           wire.Receipt
}

func (a answer) String() string {
	return fmt.Sprintf("{%s revision %d value %.200q created %t replayed %t ttl %v deadline %d receipt %v}",
		cmp.Or(a.code, "success"), a.revision, a.value, a.created, a.replayed, a.ttl, a.deadline, a.receipt)
}

func (a answer) withExpiry(ttl time.Duration, deadline time.Time) answer {
	if deadline.IsZero() {
		a.ttl = ttl
	} else {
		a.deadline = deadline.UnixMilli()
	}
	return a
}

// signatureOf describes everything that an operation asks for.
func signatureOf(o wire.BatchOperation) string {
	text := fmt.Sprintf("%s %q", o.Op, o.Key)
	add := func(applies bool, format string, value any) {
		if applies {
			text += fmt.Sprintf(format, value)
		}
	}
	add(o.Op == "put", " = %s", describeValue(o.Value))
	add(o.Op == "increment", " by %d", o.By)
	add(o.IfAbsent, " if %s", "absent")
	add(o.IfPresent, " if %s", "present")
	add(o.IfRevision != nil, " if revision %d", orZero(o.IfRevision))
	add(o.Min != nil, " min %d", orZero(o.Min))
	add(o.Max != nil, " max %d", orZero(o.Max))
	add(o.TTLMilliseconds != 0, " ttl %dms", o.TTLMilliseconds)
	add(!o.ExpiresAt.IsZero(), " until %d", o.ExpiresAt.UnixMilli())
	return text
}

func describeValue(value []byte) string {
	unpadded := bytes.TrimRight(value, padding)
	return fmt.Sprintf("%q+%d", unpadded, len(value)-len(unpadded))
}

func orZero[T any](p *T) (value T) {
	if p != nil {
		value = *p
	}
	return value
}

func signatureOfTransaction(t wire.TransactionRequest) string {
	text := "transaction"
	for _, c := range t.Compare {
		text += fmt.Sprintf(", if %q absent %t present %t revision %d", c.Key, c.Absent, c.Present, c.Revision)
	}
	for _, o := range t.Then {
		text += ", then " + signatureOf(o)
	}
	for _, o := range t.Else {
		text += ", else " + signatureOf(o)
	}
	return text
}

func writes(t wire.TransactionRequest) bool {
	return slices.ContainsFunc(slices.Concat(t.Then, t.Else), func(o wire.BatchOperation) bool { return o.Op != "get" })
}

// parseExchange finds out which operations a request has.
func parseExchange(r *http.Request, body []byte) (*exchange, error) {
	e := &exchange{request: r, body: body, arrived: now()}
	a := &attempt{exchange: e}
	switch path := r.URL.Path; {
	case path == "/v1/batch":
		return e, e.parseBatch()
	case path == wire.PathWatch:
		e.kind = watchRequest
		return e, nil
	case path == "/v1/txn":
		if err := json.Unmarshal(body, &a.transaction); err != nil {
			return nil, err
		}
		e.kind, a.signature = transactionRequest, signatureOfTransaction(a.transaction)
		a.key, a.isWrite = string(a.transaction.Then[0].Key), writes(a.transaction)
	case strings.HasPrefix(path, wire.PathKey):
		o, err := parseKeyRequest(r, body)
		if err != nil {
			return nil, err
		}
		e.kind, a.signature, a.key, a.isWrite = keyRequest, signatureOf(o), string(o.Key), o.Op != "get"
	case r.Method == http.MethodDelete:
		a.key, a.isWrite = r.URL.Query().Get("prefix"), true
		e.kind, a.signature = deletePrefixRequest, "delete prefix "+a.key
	default:
		return e, nil
	}
	e.attempts = []*attempt{a}
	var err error
	if text := r.Header.Get(wire.HeaderWriteID); text != "" {
		a.writeID, err = wire.ParseWriteID(text)
	} else if text := r.Header.Get(wire.HeaderIdempotencyKey); text != "" {
		a.idempotencyKey, err = wire.ParseIdempotencyKey(text)
	}
	return e, err
}

func (e *exchange) parseBatch() error {
	e.kind = batchRequest
	if e.request.URL.RawQuery == wire.AutoBatchQuery {
		e.kind = autoBatchRequest
	}
	for line := range bytes.Lines(e.body) {
		if len(bytes.TrimSpace(line)) == 0 {
			continue
		}
		var o wire.BatchOperation
		if err := json.Unmarshal(line, &o); err != nil {
			return err
		}
		e.attempts = append(e.attempts, &attempt{
			exchange:       e,
			signature:      signatureOf(o),
			key:            string(o.Key),
			isWrite:        o.Op != "get",
			writeID:        o.WriteID,
			idempotencyKey: o.IdempotencyKey,
			line:           line,
		})
	}
	return nil
}

// parseKeyRequest converts a request for one key to the line of a batch that means the same.
func parseKeyRequest(r *http.Request, body []byte) (o wire.BatchOperation, err error) {
	key, query := strings.TrimPrefix(r.URL.Path, wire.PathKey), r.URL.Query()
	o.Op, o.Value = strings.ToLower(r.Method), body
	if r.Method == http.MethodPost {
		last := strings.LastIndex(key, "/")
		key, o.Op = key[:last], key[last+1:]
	}
	o.Key = []byte(key)
	o.IfAbsent, o.IfPresent = r.Header.Get("If-None-Match") == "*", r.Header.Get("If-Match") == "*"
	if revision := revisionIn(r.Header.Get("If-Match")); revision != 0 {
		o.IfRevision = &revision
	}
	number := func(name string) *int64 {
		if !query.Has(name) {
			return nil
		}
		n, failure := strconv.ParseInt(query.Get(name), 10, 64)
		err = errors.Join(err, failure)
		return &n
	}
	o.By, o.Min, o.Max = orZero(number("by")), number("min"), number("max")
	if text := query.Get("ttl"); text != "" && text != "none" {
		ttl, failure := time.ParseDuration(text)
		o.TTLMilliseconds, err = uint64(ttl.Milliseconds()), errors.Join(err, failure)
	}
	if text := query.Get("expires_at"); text != "" {
		deadline, failure := time.Parse(time.RFC3339, text)
		o.ExpiresAt, err = deadline, errors.Join(err, failure)
	}
	return o, err
}

// revisionIn returns the revision in an ETag, or 0.
func revisionIn(tag string) uint64 {
	revision, _ := strconv.ParseUint(strings.Trim(tag, `"`), 10, 64) // 0 after an error
	return revision
}

func (e *exchange) isBatch() bool { return e.kind == batchRequest || e.kind == autoBatchRequest }

// adapt replaces a refusal that no server would give to this request.
func (e *exchange) adapt(f fault) fault {
	if f.Request == refuseLines && !e.isBatch() {
		f.Request = refuseRequest
	}
	lacksID := func(a *attempt) bool { return a.writeID.IsZero() }
	concernsWriters := f.Code == wire.CodeWriteIDPassed || f.Code == wire.CodeTooManyWriters
	switch {
	case f.Code == wire.CodeSendAlone && e.kind != autoBatchRequest,
		f.Code == wire.CodeWrongCluster, // clients give up on it by design
		concernsWriters && (len(e.attempts) == 0 || slices.ContainsFunc(e.attempts, lacksID)):
		f.Code = wire.CodeNoLeader
	case e.isBatch() && (concernsWriters || f.Code == wire.CodeTransactionConflict):
		f.Request = refuseLines
	}
	if f.Request == refuseRequest && e.kind == batchRequest && f.Position < 0.5 {
		f.Request = refuseLines // this is how a node usually refuses the operations of a batch
	}
	return f
}

// refusal records that the attempt is refused with the code of its fault, and returns the problem.
func (a *attempt) refusal() wire.Problem {
	problem := wire.NewProblem(a.exchange.fault.Code, "refused by the front end")
	if a.identity() != "" && problem.Code.IsTemporary() {
		problem.Outcome = wire.Unknown // as a node does, which cannot know of earlier attempts
	}
	a.answer = answer{code: problem.Code}
	a.retryAfter = time.Duration(wire.Codes[problem.Code].RetryAfter) * time.Second
	return problem
}

// refuse returns a refusal of the whole request.
func (e *exchange) refuse() *reply {
	problem := wire.NewProblem(e.fault.Code, "refused by the front end")
	for _, a := range e.attempts {
		if own := a.refusal(); !e.isBatch() {
			problem = own
		}
		if e.fault.Code == wire.CodeOverloaded {
			a.retryAfter = time.Duration(e.fault.RetryAfter) * time.Second
		}
	}
	if e.fault.Code == wire.CodeSendAlone { // a proxy that allows only small requests has the same effect
		return &reply{status: http.StatusRequestEntityTooLarge, header: http.Header{}}
	}
	if e.fault.Code == wire.CodeOverloaded {
		problem.RetryAfter = e.fault.RetryAfter
	}
	recorder := httptest.NewRecorder()
	problem.Write(recorder)
	return &reply{status: recorder.Code, header: recorder.Header(), body: recorder.Body.Bytes()}
}
