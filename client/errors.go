package client

import (
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// Sentinels for errors.Is. ErrNotApplied and ErrUnknownOutcome match by outcome, the others by the
// server's problem code.
var (
	ErrNotFound            = errors.New("not found")
	ErrPreconditionFailed  = errors.New("precondition failed")
	ErrOutOfRange          = errors.New("the sum of an increment is out of range")
	ErrNotModified         = errors.New("not modified")
	ErrIdempotencyMismatch = errors.New("idempotency key was used for another request")
	ErrInvalidRequest      = errors.New("invalid request")
	ErrTooLarge            = errors.New("key or value too large")
	ErrWrongCluster        = errors.New("another cluster answers than before")
	ErrConflict            = errors.New("conflict with the state of the cluster")
	ErrOverloaded          = errors.New("overloaded")
	ErrUnavailable         = errors.New("unavailable")
	ErrNotAllowed          = errors.New("the token is missing, or does not allow this")
	ErrStorageFull         = errors.New("disk full or memory quota used up")
	ErrNotApplied          = errors.New("not applied")
	ErrUnknownOutcome      = errors.New("outcome unknown")
)

// ErrClosed matches the error of a call to an embedded node that was closed.
var ErrClosed = errors.New("the node is closed")

// Error is the error of every method of Client.
type Error struct {
	Operation string        // put, get, ...
	Key       string        // the key, if the operation has one
	Outcome   wire.Outcome  // what became of the operation, all attempts together
	Code      wire.Code     // what the server said, "" if it said nothing
	Status    int           // HTTP status of the last reply, 0 without one
	Detail    string        // what happened and what to do
	Problem   *wire.Problem // body of the last reply, nil without one
	Receipt   wire.Receipt  // of the last reply, zero without one
	Attempts  int           // how many were made
	Err       error         // the cause, such as a connection error or the context's

	// IdempotencyKey is the one that a write on a key was sent under, "" without one. If the
	// outcome is unknown, the same write with this key is executed at most once, and gets the first
	// answer again. The option IdempotencyKey says for how long.
	IdempotencyKey string

	endpoint     string        // host:port of the last attempt
	retryAfter   time.Duration // what the server asked for
	write        bool          // of an operation that may have an effect
	notConnected bool          // the last attempt never had a connection
}

// Error names the operation, its outcome and the reason.
func (e *Error) Error() string {
	var b strings.Builder
	b.WriteString(e.Operation)
	if e.Key != "" {
		b.WriteString(" " + strconv.Quote(e.Key))
	}
	switch {
	case e.Outcome == wire.Unknown:
		b.WriteString(": outcome unknown")
	case e.write && e.Code != wire.CodeNotFound && e.Code != wire.CodePreconditionFailed:
		b.WriteString(": not applied")
	}
	if e.Status != 0 {
		b.WriteString(": " + strconv.Itoa(e.Status) + " " + string(e.Code))
		if e.Code == "" {
			b.WriteString(http.StatusText(e.Status))
		}
	}
	if e.Detail != "" {
		b.WriteString(": " + e.Detail)
	}
	if e.Err != nil {
		b.WriteString(": " + e.Err.Error())
	}
	if e.Attempts > 1 {
		b.WriteString(" (after " + strconv.Itoa(e.Attempts) + " attempts)")
	}
	return b.String()
}

// Unwrap gives the cause.
func (e *Error) Unwrap() error { return e.Err }

// Is matches the sentinels of this package.
func (e *Error) Is(target error) bool {
	switch target {
	case ErrUnknownOutcome:
		return e.Outcome == wire.Unknown
	case ErrNotApplied:
		return e.Outcome == wire.NotApplied
	case ErrNotFound:
		return e.Code == wire.CodeNotFound || e.Code == wire.CodeNoSuchOperation
	case ErrPreconditionFailed:
		return e.Code == wire.CodePreconditionFailed
	case ErrOutOfRange:
		return e.Code == wire.CodeNumberRange
	case ErrNotModified:
		return e.Status == http.StatusNotModified && e.Outcome == wire.Applied
	case ErrIdempotencyMismatch:
		return e.Code == wire.CodeIdempotencyMismatch
	case ErrTransactionConflict:
		return e.Code == wire.CodeTransactionConflict
	case ErrWatchGap:
		return e.Code == wire.CodeWatchGap
	case ErrWrongCluster:
		return e.Problem != nil && e.Problem.Code == wire.CodeWrongCluster
	case ErrConflict:
		return e.Code == wire.CodeConflict
	case ErrInvalidRequest:
		return e.Code == wire.CodeInvalidRequest || e.Code == wire.CodeMethodNotAllowed || e.Code == wire.CodeNoSuchPath || e.Code == wire.CodeNoSuchShard
	case ErrTooLarge:
		return e.Status == http.StatusRequestEntityTooLarge || e.Status == http.StatusRequestURITooLong
	case ErrOverloaded:
		return e.Status == http.StatusTooManyRequests
	case ErrUnavailable:
		return (e.Status == http.StatusServiceUnavailable && !e.Is(ErrWrongCluster)) || (e.Status == 0 && e.notConnected)
	case ErrNotAllowed:
		return e.Code == wire.CodeUnauthorized || e.Code == wire.CodeForbidden
	case ErrStorageFull:
		return e.Status == http.StatusInsufficientStorage
	}
	return false
}

// OutcomeOf gives the outcome of a call of this package from its error: nil means applied.
func OutcomeOf(err error) wire.Outcome {
	var e *Error
	switch {
	case err == nil:
		return wire.Applied
	case errors.As(err, &e):
		return e.Outcome
	}
	return wire.Unknown
}

// refuse makes the error of an invalid request, which is not sent.
func refuse(operation, key string, code wire.Code, detail string) *Error {
	return &Error{Operation: operation, Key: key, Outcome: wire.NotApplied, Code: code, Status: wire.Codes[code].Status, Detail: detail}
}
