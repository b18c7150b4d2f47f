package wire

import (
	"errors"
	"fmt"
)

// Error is how an operation fails. Its outcome is that of its code in Codes: a code with NotApplied
// is a proof.
type Error struct {
	Code   Code
	Detail string // what happened and what to do
	Leader string // on CodeMisdirected: the node taken for the leader, "" if none is known
	// MovedTo, on CodeSlotMoved, is the shard that has the key now. Moved lists all that it got of
	// the key's slot, as in "101:128-255".
	MovedTo Shard
	Moved   string
	// RetryAfter is how many seconds the client should wait, if more than its code says.
	RetryAfter int
}

// Errorf makes the error that answers a request with code. The detail says what to do.
func Errorf(code Code, format string, args ...any) *Error {
	return &Error{Code: code, Detail: fmt.Sprintf(format, args...)}
}

// Invalid is Errorf with CodeInvalidRequest.
func Invalid(format string, args ...any) *Error { return Errorf(CodeInvalidRequest, format, args...) }

// AsError makes any error an *Error. One that is none gets CodeInternal, whose outcome is unknown:
// the operation may have been applied.
func AsError(err error) *Error {
	var known *Error
	if errors.As(err, &known) {
		return known
	}
	return &Error{Code: CodeInternal, Detail: err.Error()}
}

// Error implements error.
func (e *Error) Error() string { return fmt.Sprintf("%s: %s", e.Code, e.Detail) }

// Is makes errors.Is compare by code.
func (e *Error) Is(target error) bool {
	other, ok := target.(*Error)
	return ok && other.Code == e.Code
}

// Outcome is what the error says of the operation.
func (e *Error) Outcome() Outcome { return Codes[e.Code].Outcome }

// Problem is the body of the reply that carries the error.
func (e *Error) Problem() *Problem {
	problem := NewProblem(e.Code, e.Detail)
	problem.MovedTo, problem.Moved, problem.RetryAfter = e.MovedTo, e.Moved, e.RetryAfter
	return &problem
}
