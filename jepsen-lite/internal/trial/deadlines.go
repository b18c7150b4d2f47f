package trial

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

// limit determines the deadline of one phase of a trial.
type limit struct {
	// the phase ends this long after Config.Time has passed, counted from the start of the cluster
	overtime time.Duration
	grace    time.Duration // or this long after an interrupt, if that is earlier
}

// limits make a trial end within Config.Time plus 2 minutes, and within 10 s after an interrupt. A
// phase that ends early leaves its time to the next ones.
type limits struct {
	// recovery is how long the cluster may take to start, to recover from a fault, or to answer the
	// final reads. Exceeding this limit is a violation. Exceeding any other limit only makes the
	// trial undecided.
	recovery  time.Duration
	lateFault time.Duration // how long after Config.Time a delayed fault may begin
	// lateReturn is how long a function may take to return after its context has ended.
	lateReturn time.Duration

	cluster limit // start, clients, faults, recovery, final reads
	cleanup limit
	check   limit
	report  limit
}

func defaultLimits() limits {
	return limits{
		recovery: time.Minute, lateFault: 20 * time.Second, lateReturn: time.Second,
		cluster: limit{85 * time.Second, 0},
		cleanup: limit{95 * time.Second, 7500 * time.Millisecond},
		check:   limit{108 * time.Second, 5 * time.Second},
		report:  limit{116 * time.Second, 8 * time.Second},
	}
}

var (
	errInterrupted = errors.New("the run was interrupted")
	errOvertime    = errors.New("the time of the run is over")
)

// phases has a context for each limit. Their causes are errInterrupted and errOvertime.
type phases struct{ cluster, cleanup, check, report context.Context }

// begin starts the clock for a trial of length d, and returns the contexts of its phases. The trial
// counts as interrupted when the context interrupt is done.
func (l limits) begin(interrupt context.Context, d time.Duration) (phases, context.CancelFunc) {
	all, cancel := context.WithCancel(context.WithoutCancel(interrupt))
	phase := func(l limit) context.Context {
		ctx, end := context.WithCancelCause(all)
		timer := time.AfterFunc(d+l.overtime, func() { end(errOvertime) })
		stop := context.AfterFunc(interrupt, func() { time.AfterFunc(l.grace, func() { end(errInterrupted) }) })
		context.AfterFunc(ctx, func() {
			timer.Stop()
			stop()
		})
		return ctx
	}
	return phases{phase(l.cluster), phase(l.cleanup), phase(l.check), phase(l.report)}, cancel
}

// await is like cluster.Await, but after ctx has ended it waits up to lateReturn for f to return,
// because the error of f is more informative than that of ctx.
func (l limits) await(ctx context.Context, f func(context.Context) error) error {
	later, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	defer cancel(nil)
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(l.lateReturn, func() { cancel(context.Cause(ctx)) }) })
	defer stop()
	return cluster.Await(later, func() error { return f(ctx) })
}

// awaitRecovery is like await, but also limits f to the duration l.recovery.
func (l limits) awaitRecovery(ctx context.Context, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, l.recovery)
	defer cancel()
	return l.await(ctx, f)
}

// succeeded reports whether a step ended without an error. It records an error as a finding, which
// is a violation. If the step's phase has already ended, it records the step as unfinished instead,
// because the cluster did not get all the time to which it is entitled.
func (r *Result) succeeded(phase context.Context, step string, err error) bool {
	switch {
	case err == nil:
	case phase.Err() != nil:
		r.unfinished = append(r.unfinished, fmt.Sprintf("%s is incomplete: %v", step, err))
	default:
		r.Findings = append(r.Findings, fmt.Sprintf("%s failed: %v", step, err))
	}
	return err == nil
}
