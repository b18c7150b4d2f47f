package wire

import (
	"encoding/json"
	"net/http"
	"strconv"
)

// Code identifies one way in which a request can fail. Each code has a row in Codes, the table that
// the server, the client, the checker and the documentation share.
type Code string

const (
	CodeInvalidRequest      Code = "invalid-request"
	CodeNotFound            Code = "not-found"
	CodeNoSuchPath          Code = "no-such-path"
	CodeNoSuchShard         Code = "no-such-shard"
	CodeNoSuchOperation     Code = "no-such-operation"
	CodeMethodNotAllowed    Code = "method-not-allowed"
	CodeConflict            Code = "conflict"
	CodePreconditionFailed  Code = "precondition-failed"
	CodeValueTooLarge       Code = "value-too-large"
	CodeKeyTooLong          Code = "key-too-long"
	CodeMisdirected         Code = "misdirected"
	CodeSlotMoved           Code = "slot-moved"
	CodeIdempotencyMismatch Code = "idempotency-key-reused"
	CodeIdempotencyFull     Code = "idempotency-store-full"
	CodeWriteIDReused       Code = "write-id-reused"
	CodeWriteIDPassed       Code = "write-id-passed"
	CodeWriteIDGap          Code = "write-id-gap"
	CodeTooManyWriters      Code = "too-many-writers"
	CodeValueNotKept        Code = "value-not-kept"
	CodeOverloaded          Code = "overloaded"
	CodeInternal            Code = "internal"
	CodeNoLeader            Code = "no-leader"
	CodeNotReady            Code = "not-ready"
	CodeWrongCluster        Code = "wrong-cluster"
	CodeDraining            Code = "draining"
	CodeDiskStalled         Code = "disk-stalled"
	CodeReadTimeout         Code = "read-timeout"
	CodeUnreachable         Code = "shard-unreachable"
	CodeUnknownOutcome      Code = "outcome-unknown"
	CodeDiskFull            Code = "disk-full"
	CodeForeignPage         Code = "foreign-page"
	CodeForeignHost         Code = "foreign-host"
	CodeContent             Code = "content-not-supported"
	CodeNotImplemented      Code = "method-unknown"
	CodeLengthRequired      Code = "length-required"
	CodeMemoryQuota         Code = "memory-quota"
	CodeBackupDisturbed     Code = "backup-disturbed"
	CodeSnapshotDisturbed   Code = "snapshot-disturbed"
	CodeWatchGap            Code = "watch-gap"
	CodeWatchSlow           Code = "watch-too-slow"
	CodeLocked              Code = "locked"
	CodeTransactionConflict Code = "transaction-conflict"
	CodeNotANumber          Code = "not-a-number"
	CodeNumberRange         Code = "number-out-of-range"
	CodeUnauthorized        Code = "token-needed"
	CodeForbidden           Code = "not-allowed"
	CodeSendAlone           Code = "send-alone"
)

// CodeRow holds the fixed properties of a Code. The server uses a code whose Outcome is NotApplied
// only if the attempt certainly had no effect.
type CodeRow struct {
	Status     int
	Outcome    Outcome
	Title      string
	RetryAfter int // seconds; 0: no Retry-After header
}

// Codes describes every problem code. It must not be modified.
var Codes = map[Code]CodeRow{
	CodeInvalidRequest: {http.StatusBadRequest, NotApplied, "The request is malformed", 0},
	// If a read gets this code, its reply has the outcome applied instead, because the read was
	// answered.
	CodeNotFound:    {http.StatusNotFound, NotApplied, "There is no such key", 0},
	CodeNoSuchPath:  {http.StatusNotFound, NotApplied, "There is no such path", 0},
	CodeNoSuchShard: {http.StatusNotFound, NotApplied, "There is no such shard", 0},
	// A missing record does not prove that the write was not applied; see GET /v1/operations.
	CodeNoSuchOperation:    {http.StatusNotFound, Unknown, "No shard knows the Idempotency-Key", 0},
	CodeMethodNotAllowed:   {http.StatusMethodNotAllowed, NotApplied, "The method is not allowed here", 0},
	CodeConflict:           {http.StatusConflict, NotApplied, "The request conflicts with the state of the cluster", 0},
	CodePreconditionFailed: {http.StatusPreconditionFailed, NotApplied, "The condition does not hold", 0},
	CodeValueTooLarge:      {http.StatusRequestEntityTooLarge, NotApplied, "The value is too large", 0},
	CodeKeyTooLong:         {http.StatusRequestURITooLong, NotApplied, "The key is too long", 0},
	CodeMisdirected:        {http.StatusMisdirectedRequest, NotApplied, "Another replica must answer this", 0},
	// between nodes only: see Error.MovedTo
	CodeSlotMoved: {http.StatusMisdirectedRequest, NotApplied, "Another shard has the key now", 0},
	CodeIdempotencyMismatch: {
		http.StatusUnprocessableEntity, NotApplied, "The Idempotency-Key was used for another request", 0,
	},
	CodeIdempotencyFull: {
		http.StatusTooManyRequests, NotApplied, "Too many recent writes under an Idempotency-Key", 10,
	},
	CodeWriteIDReused:  {http.StatusUnprocessableEntity, NotApplied, "The write id was used for another request", 0},
	CodeWriteIDPassed:  {http.StatusConflict, Unknown, "A later write of the same writer was executed", 0},
	CodeWriteIDGap:     {http.StatusConflict, NotApplied, "The previous write of the same writer was not executed", 0},
	CodeTooManyWriters: {http.StatusTooManyRequests, NotApplied, "Too many new writers in the last minutes", 2},
	// only in the results of a repeated transaction
	CodeValueNotKept:   {http.StatusGone, Applied, "The value that the first attempt has read is not kept", 0},
	CodeOverloaded:     {http.StatusTooManyRequests, NotApplied, "Too many requests in flight", 1},
	CodeInternal:       {http.StatusInternalServerError, Unknown, "The server failed", 0},
	CodeNoLeader:       {http.StatusServiceUnavailable, NotApplied, "The shard has no leader at the moment", 1},
	CodeNotReady:       {http.StatusServiceUnavailable, NotApplied, "The replica is not ready", 1},
	CodeWrongCluster:   {http.StatusServiceUnavailable, NotApplied, "The request is for another cluster", 1},
	CodeDraining:       {http.StatusServiceUnavailable, NotApplied, "The node is shutting down", 1},
	CodeDiskStalled:    {http.StatusServiceUnavailable, NotApplied, "The disk does not answer", 1},
	CodeReadTimeout:    {http.StatusServiceUnavailable, NotApplied, "The read could not be confirmed in time", 1},
	CodeUnreachable:    {http.StatusServiceUnavailable, NotApplied, "No replica of the shard could be reached", 1},
	CodeUnknownOutcome: {http.StatusGatewayTimeout, Unknown, "The outcome is unknown", 0},
	CodeDiskFull:       {http.StatusInsufficientStorage, NotApplied, "The disk is full", 0},
	CodeForeignPage:    {http.StatusForbidden, NotApplied, "Web pages from elsewhere may not do this", 0},
	CodeForeignHost:    {http.StatusForbidden, NotApplied, "This server does not answer under that name", 0},
	CodeContent:        {http.StatusUnsupportedMediaType, NotApplied, "Content of this kind is not supported", 0},
	CodeLengthRequired: {http.StatusLengthRequired, NotApplied, "The length of the body is missing", 0},
	CodeNotImplemented: {http.StatusNotImplemented, NotApplied, "There is no such method", 0},
	CodeBackupDisturbed: {
		http.StatusServiceUnavailable, NotApplied, "Concurrent writes kept the backup from starting", 1,
	},
	CodeSnapshotDisturbed: {http.StatusServiceUnavailable, NotApplied, "The keys of the snapshot kept changing", 1},
	CodeWatchGap:          {http.StatusGone, NotApplied, "The changes since this position are not kept", 0},
	// This code appears only at the end of a watch stream.
	CodeWatchSlow:           {http.StatusServiceUnavailable, NotApplied, "The changes were read too slowly", 0},
	CodeLocked:              {http.StatusServiceUnavailable, NotApplied, "A transaction holds the key", 1},
	CodeTransactionConflict: {http.StatusConflict, NotApplied, "Other transactions hold some of the keys", 0},
	CodeNotANumber:          {http.StatusConflict, NotApplied, "The value is not a whole number", 0},
	CodeNumberRange:         {http.StatusConflict, NotApplied, "The sum is out of range", 0},
	CodeMemoryQuota:         {http.StatusInsufficientStorage, NotApplied, "The memory quota is used up", 0},
	CodeUnauthorized:        {http.StatusUnauthorized, NotApplied, "A valid token is needed", 0},
	CodeForbidden:           {http.StatusForbidden, NotApplied, "The token does not allow this", 0},
	// only in the results of an auto-batch
	CodeSendAlone: {http.StatusConflict, NotApplied, "The operation would delay the others of its auto-batch", 0},
}

// IsTemporary reports whether the code means that the request was refused because of the cluster's
// current state. The refused attempt is not applied, but an earlier attempt may have been, or may
// still be. So if the write has a write id or an idempotency key, the reply carries this code with
// the outcome Unknown.
func (c Code) IsTemporary() bool {
	switch Codes[c].Status {
	case http.StatusTooManyRequests, http.StatusServiceUnavailable, http.StatusInsufficientStorage:
		return true
	}
	return c == CodeTransactionConflict
}

// Problem is the body of every error reply (RFC 9457, application/problem+json). Detail says what
// to do.
type Problem struct {
	Type    string  `json:"type"` // "urn:kvorum:problem:" + Code
	Title   string  `json:"title"`
	Status  int     `json:"status"`
	Detail  string  `json:"detail,omitempty"`
	Code    Code    `json:"code"`
	Outcome Outcome `json:"outcome"`
	// Revision is set with precondition-failed. It is the key's current revision, or 0 if the key
	// is absent.
	Revision uint64 `json:"revision,omitempty"`
	Request  string `json:"request_id,omitempty"`
	// MovedTo and Moved are sent only between nodes, with slot-moved; see Error.
	MovedTo Shard  `json:"moved_to,omitempty"`
	Moved   string `json:"moved,omitempty"`
	// RetryAfter is Error.RetryAfter. It is sent as a header only.
	RetryAfter int `json:"-"`
}

// NewProblem fills a Problem from the table.
func NewProblem(code Code, detail string) Problem {
	row := Codes[code]
	return Problem{
		Type:    "urn:kvorum:problem:" + string(code),
		Title:   row.Title,
		Status:  row.Status,
		Detail:  detail,
		Code:    code,
		Outcome: row.Outcome,
	}
}

// ContentTypeProblem is the Content-Type of a reply with a Problem.
const ContentTypeProblem = MediaTypeProblem + CharsetUTF8

// BearerChallenge is the value of WWW-Authenticate that asks for a token (RFC 6750).
const BearerChallenge = `Bearer realm="kvorum"`

// Write sends the problem with its status, outcome and Retry-After headers.
func (p Problem) Write(w http.ResponseWriter) {
	h := w.Header()
	h.Set("Content-Type", ContentTypeProblem)
	h.Set(HeaderOutcome, string(p.Outcome))
	h.Del("ETag")
	if p.Code == CodeUnauthorized && h["Www-Authenticate"] == nil {
		h["Www-Authenticate"] = []string{BearerChallenge, `Basic realm="kvorum", charset="UTF-8"`}
	}
	if s := max(Codes[p.Code].RetryAfter, p.RetryAfter); s > 0 {
		h.Set("Retry-After", strconv.Itoa(s))
	}
	p.Request = h.Get(HeaderRequestID)
	w.WriteHeader(p.Status)
	_ = json.NewEncoder(w).Encode(p) // an error means that the client has disconnected, so it cannot be reported
}
