package wire

import (
	"errors"
	"fmt"
)

// Error is the error of a failed operation. Its outcome is the outcome that Codes lists for its
// code. So use a code with the outcome NotApplied only if the operation certainly had no effect.
type Error struct {
	Code   Code
	Detail string // what happened and what to do
	Leader string // with CodeMisdirected: the presumed leader, or "" if none is known
	// MovedTo and Moved are set with CodeSlotMoved. MovedTo is the shard that now owns the key.
	// Moved lists all buckets that this shard has received from the refusing shard, such as
	// "3,9-11,101:128-255".
	MovedTo Shard
	Moved   string
	// RetryAfter is the number of seconds that the client should wait. It is used only if it
	// exceeds the RetryAfter of the code.
	RetryAfter int
}

// Errorf makes the error that answers a request with code. The detail says what to do.
func Errorf(code Code, format string, args ...any) *Error {
	return &Error{Code: code, Detail: fmt.Sprintf(format, args...)}
}

// Invalid is Errorf with CodeInvalidRequest.
func Invalid(format string, args ...any) *Error { return Errorf(CodeInvalidRequest, format, args...) }

// AsError converts any error to an *Error. An error that does not wrap an *Error gets CodeInternal,
// whose outcome is unknown, because the operation may have been applied.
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

// Outcome returns the outcome of the failed operation.
func (e *Error) Outcome() Outcome { return Codes[e.Code].Outcome }

// Problem is the body of the reply that carries the error.
func (e *Error) Problem() *Problem {
	problem := NewProblem(e.Code, e.Detail)
	problem.MovedTo, problem.Moved, problem.RetryAfter = e.MovedTo, e.Moved, e.RetryAfter
	return &problem
}
