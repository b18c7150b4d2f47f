package cluster

import (
	"context"
	"fmt"
	"time"
)

// pollInterval is the time between two checks of a condition.
const pollInterval = 20 * time.Millisecond

// Sleep waits for d. If ctx ends first, it returns the error of ctx.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// WaitFor waits until condition returns nil. If ctx ends first, the error contains what and the
// last error of condition.
func WaitFor(ctx context.Context, what string, condition func(context.Context) error) error {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	start := time.Now()
	var said error
	for {
		err := condition(ctx)
		if err == nil {
			return nil
		}
		if said == nil || ctx.Err() == nil { // an interrupted check says nothing about the condition
			said = err
		}
		select {
		case <-ctx.Done():
			//nolint:errorlint // this asks whether the context has a cause of its own
			if cause := context.Cause(ctx); cause != ctx.Err() {
				return fmt.Errorf("waited in vain for %s: %w", what, cause)
			}
			return fmt.Errorf("waited %s for %s: %w", time.Since(start).Round(time.Millisecond), what, said)
		case <-tick.C:
		}
	}
}

// Await calls f and returns its error. If ctx ends first, Await returns the cause of ctx, and f
// continues in the background. After an error, the caller must therefore not use anything that f
// writes.
func Await(ctx context.Context, f func() error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	done := make(chan error, 1)
	go func() { done <- f() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
