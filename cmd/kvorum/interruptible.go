package main

import (
	"context"
	"io"
	"time"
)

// afterInterrupt limits how long a command may run after an interrupt. A command normally ends at
// once, and reaches this limit only if it is blocked writing to an output that nobody reads.
const afterInterrupt = 3 * time.Second

// runClient returns the exit code of the command, or exitUnknown if the command was interrupted and
// does not end.
func runClient(ctx context.Context, command func() int) int {
	if code, ended := untilInterrupted(ctx, command); ended {
		return code
	}
	return exitUnknown
}

// untilInterrupted returns the result of f. ended is false if the program was interrupted and f did
// not return within afterInterrupt. The goroutine of f is then left to end with the process.
func untilInterrupted[T any](ctx context.Context, f func() T) (result T, ended bool) {
	done := make(chan T, 1)
	go func() { done <- f() }()
	select {
	case result = <-done:
		return result, true
	case <-ctx.Done():
	}
	select {
	case result = <-done:
		return result, true
	case <-time.After(afterInterrupt):
		return result, false
	}
}

// interruptible is a reader whose Read returns when ctx ends. It is for streams such as terminals
// and pipes, whose reads cannot be interrupted otherwise. A read that still blocks ends with the
// stream or the process.
type interruptible struct {
	ctx    context.Context
	in     io.Reader
	done   chan readResult // buffered, so that the goroutine of an abandoned read does not block forever
	buffer []byte
	rest   []byte // the part of buffer that has been read but not yet returned
	err    error
}

type readResult struct {
	n   int
	err error
}

func (r *interruptible) Read(p []byte) (int, error) {
	for len(r.rest) == 0 {
		if r.err != nil {
			return 0, r.err
		}
		if r.buffer == nil {
			r.buffer = make([]byte, 256<<10)
		}
		go func() {
			n, err := r.in.Read(r.buffer)
			r.done <- readResult{n, err}
		}()
		select {
		case result := <-r.done:
			r.rest, r.err = r.buffer[:result.n], result.err
		case <-r.ctx.Done():
			r.err = context.Cause(r.ctx) // the error is permanent, because the abandoned read still owns the buffer
		}
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}
