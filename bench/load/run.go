// Package load is the load generator. Each of its clients sends a request, checks the reply, and
// then sends the next request. The same generator is used for all systems.
package load

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// Timeout is the minimum time that a client waits for a reply before it gives up.
	Timeout = 20 * time.Second
	// A refused client waits as long as RetryAfter asks, but at least pauseAfterRefusal.
	pauseAfterRefusal = time.Second
	pauseAfterError   = 100 * time.Millisecond
	readBackCallers   = 16
)

// Plan says what a run does.
type Plan struct {
	Clients   []Client
	Operation Operation
	Data      *Data // with at least as many keys as a request has puts
	// Choose returns the number of the next key of a client. nil: any key, at random.
	Choose func(client int) int
	// Connects says that the clients have no connections yet. The warm-up then begins only when
	// every client has finished its first request, or after Timeout, because thousands of clients
	// take seconds to connect.
	Connects bool
	WarmUp   time.Duration
	// Pause is the upper limit of a random pause between a reply and the client's next request.
	// Without a pause, clients run in lockstep: those that get their replies together also send
	// together. The run then never measures a request that has to wait for an earlier one.
	Pause time.Duration
	// Window is called after the warm-up. The run is measured until it returns.
	Window func() error
}

// Result is what clients saw.
type Result struct {
	Elapsed    time.Duration // of the window
	Connecting time.Duration // until the warm-up began, see Plan.Connects
	Operations int           // operations with a correct reply within the window; each put of a batch counts
	// Latencies and Refusals are the sorted durations of successful and of refused requests. They
	// include requests that were still in flight at the end of the window, because otherwise a
	// stall at the end would not show.
	Latencies, Refusals []time.Duration
	Errors              map[string]int // by kind, also those outside the window
}

const (
	warmingUp = iota
	measuring
	ending
)

type run struct {
	phase  atomic.Int32
	ended  chan struct{}
	firsts chan struct{} // gets a token when a caller has ended its first request
	mu     sync.Mutex    // guards result and wrong
	result Result
	wrong  error
}

// Run carries out the plan. It fails if a reply was wrong (ErrWrong), if no request succeeded, if
// Window fails, or if ctx ends.
func Run(ctx context.Context, plan Plan) (Result, error) {
	requests, giveUp := context.WithCancel(ctx)
	defer giveUp()
	r := &run{ended: make(chan struct{}), firsts: make(chan struct{}, len(plan.Clients)),
		result: Result{Errors: map[string]int{}}}
	stamp := 1 + rand.IntN(99_999_999)
	var callers []*caller
	var running sync.WaitGroup
	began := time.Now()
	for i, client := range plan.Clients {
		c := &caller{client: client, data: plan.Data, stamp: stamp, pairs: make([]Pair, plan.Operation)}
		c.choose = func() int { return rand.IntN(plan.Data.Keys) }
		if plan.Choose != nil {
			c.choose = func() int { return plan.Choose(i) }
		}
		callers = append(callers, c)
		running.Go(func() { r.repeat(requests, c, plan.Pause) })
	}
	if plan.Connects {
		r.awaitFirstRequests(len(callers))
		r.result.Connecting = time.Since(began)
	}
	err := Sleep(ctx, plan.WarmUp)
	start := time.Now()
	r.phase.Store(measuring)
	if err == nil {
		err = plan.Window()
	}
	r.phase.Store(ending)
	r.result.Elapsed = time.Since(start)
	close(r.ended)
	defer time.AfterFunc(Timeout, giveUp).Stop()
	running.Wait()
	for _, c := range callers[:min(len(callers), readBackCallers)] {
		if err := c.readBack(requests); err != nil && !errors.Is(err, ErrRefused) {
			r.count(err)
		}
	}
	if err = errors.Join(err, r.wrong, ctx.Err()); err != nil {
		return Result{}, err
	}
	if len(r.result.Latencies) == 0 {
		return Result{}, fmt.Errorf("no request succeeded: %d refusals, errors: %v",
			len(r.result.Refusals), r.result.Errors)
	}
	slices.Sort(r.result.Latencies)
	slices.Sort(r.result.Refusals)
	return r.result, nil
}

func (r *run) awaitFirstRequests(callers int) {
	timeout := time.After(Timeout)
	for range callers {
		select {
		case <-r.firsts:
		case <-timeout:
			return
		}
	}
}

func (r *run) repeat(ctx context.Context, c *caller, pause time.Duration) {
	// Give each caller its own context, because all callers would contend for the mutex of a shared
	// context.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var own Result
	for first := true; r.phase.Load() != ending; first = false {
		start := time.Now()
		err := c.call(ctx)
		took, phase := time.Since(start), r.phase.Load()
		if first {
			r.firsts <- struct{}{}
		}
		switch {
		case errors.Is(err, ErrRefused):
			if phase != warmingUp {
				own.Refusals = append(own.Refusals, took)
			}
			asked, _ := errors.AsType[RetryAfter](err)
			r.pause(max(time.Duration(asked), pauseAfterRefusal))
		case err != nil:
			r.count(err)
			r.pause(pauseAfterError)
		case phase != warmingUp:
			own.Latencies = append(own.Latencies, took)
			if phase == measuring {
				own.Operations += max(1, len(c.pairs))
			}
		}
		if pause > 0 {
			r.pause(rand.N(pause))
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.result.Operations += own.Operations
	r.result.Latencies = append(r.result.Latencies, own.Latencies...)
	r.result.Refusals = append(r.result.Refusals, own.Refusals...)
}

func (r *run) pause(d time.Duration) {
	select {
	case <-time.After(d):
	case <-r.ended:
	}
}

func (r *run) count(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if errors.Is(err, ErrWrong) {
		r.wrong = err
	}
	// The last part of the text has no address and no key, so equal errors are counted together.
	parts := strings.Split(err.Error(), ": ")
	r.result.Errors[parts[len(parts)-1]]++
}

// Quantile returns a quantile of a sorted list: the smallest duration such that at least the
// fraction share of the list does not exceed it. share must be above 0 and at most 1. For an empty
// list, Quantile returns 0.
func Quantile(sorted []time.Duration, share float64) time.Duration {
	if len(sorted) == 0 {
		return 0
	}
	return sorted[int(math.Ceil(share*float64(len(sorted))))-1]
}

// Sleep waits for d, and fails if ctx ends before.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
