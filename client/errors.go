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
// problem code, the HTTP status or the cause of the error.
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

// ErrClosed matches the error of a call after the client or its embedded node was closed.
var ErrClosed = errors.New("the client or its embedded node is closed")

// Error is the error of every method of Client. Only Backup and PartialBackup may instead return
// the error of the caller's own function.
type Error struct {
	Operation string        // put, get, ...
	Key       string        // the key, if the operation has one
	Outcome   wire.Outcome  // the outcome of the operation, taking all attempts into account
	Code      wire.Code     // the server's problem code, or "" if there is none
	Status    int           // HTTP status of the last reply, 0 without one
	Detail    string        // what happened and what to do
	Problem   *wire.Problem // body of the last reply, nil without one
	Receipt   wire.Receipt  // receipt of the last reply, zero without one
	Attempts  int           // number of attempts that were made
	Err       error         // the cause, such as a connection error or the context's

	// WriteID or IdempotencyKey is what the write was sent with. If the outcome is unknown, you can
	// send the same write again with the option of the same name: the write is executed at most
	// once, and a repetition returns the original result. If both are empty, the write cannot be
	// repeated safely. That happens if the shard had no memory for a new writer.
	WriteID        wire.WriteID
	IdempotencyKey string

	endpoint            string        // host:port of the last attempt
	retryAfter          time.Duration // the Retry-After of the last reply
	write               bool          // the operation is a write
	notConnected        bool          // the last attempt never had a connection
	mayBeAppliedEarlier bool          // an attempt before the last one may have been applied
}

// Error names the operation, its outcome and the reason. It leaves out the key, because a key may
// be a secret such as the id of a session, and errors are usually written to a log.
func (e *Error) Error() string {
	var b strings.Builder
	b.WriteString(e.Operation)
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
	case ErrValueNotKept:
		return e.Code == wire.CodeValueNotKept
	case ErrWatchGap:
		return e.Code == wire.CodeWatchGap
	case ErrWrongCluster:
		return e.Problem != nil && e.Problem.Code == wire.CodeWrongCluster
	case ErrConflict:
		return e.Code == wire.CodeConflict
	case ErrInvalidRequest:
		return e.Code == wire.CodeInvalidRequest || e.Code == wire.CodeMethodNotAllowed ||
			e.Code == wire.CodeNoSuchPath || e.Code == wire.CodeNoSuchShard
	case ErrTooLarge:
		return e.Status == http.StatusRequestEntityTooLarge || e.Status == http.StatusRequestURITooLong
	case ErrOverloaded:
		return e.Status == http.StatusTooManyRequests
	case ErrUnavailable:
		return (e.Status == http.StatusServiceUnavailable && !e.Is(ErrWrongCluster)) ||
			(e.Status == 0 && e.notConnected)
	case ErrNotAllowed:
		return e.Code == wire.CodeUnauthorized || e.Code == wire.CodeForbidden
	case ErrStorageFull:
		return e.Status == http.StatusInsufficientStorage
	}
	return false
}

// OutcomeOf returns the outcome of a call of this package, given the call's error. A nil error
// means applied.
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

// refuse returns the error for an invalid request that the client rejects without sending it.
func refuse(operation, key string, code wire.Code, detail string) *Error {
	return &Error{
		Operation: operation,
		Key:       key,
		Outcome:   wire.NotApplied,
		Code:      code,
		Status:    wire.Codes[code].Status,
		Detail:    detail,
	}
}
