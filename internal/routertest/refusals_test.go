package routertest

import (
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// This file checks why and when calls fail. That a call which was not applied has no effect is
// checked with the history, in which such a call has no step.

// checkReply checks the reply to an operation or a transaction.
func (r *run) checkReply(c call, p reply) {
	isTooLarge := slices.ContainsFunc(slices.Concat(c.Operations, c.Else), func(o operation) bool {
		return o.ValueKind == tooLargeValue
	})
	switch {
	case p.failure == nil && isTooLarge:
		r.fail(fmt.Errorf("a value above --max-value-bytes was accepted: %v", c.Operations))
	case p.failure == nil:
		r.coverage.add(string(c.Kind), 1)
		if p.replayed {
			r.coverage.add("replay", 1)
		}
		if slices.ContainsFunc(c.branch(p.succeeded), func(o operation) bool { return o.ValueKind == largestValue }) {
			r.coverage.add("largest value", 1)
		}
	case isTooLarge && p.failure.Code == wire.CodeValueTooLarge:
		r.coverage.add("refusal "+string(p.failure.Code), 1)
	case p.failure.Code != wire.CodeNotANumber && p.failure.Code != wire.CodeNumberRange:
		r.checkFailure(c, p.failure)
	}
}

// checkFailure fails the test unless something in the scenario explains the failure of a call.
func (r *run) checkFailure(c call, failure *client.Error) {
	r.coverage.add("refusal "+string(failure.Code), 1)
	r.coverage.add("outcome "+string(failure.Outcome), 1)
	if !r.explains(c, failure) {
		r.fail(fmt.Errorf("at %v, nothing explains the failure of %+v: %w", r.now(), c, failure))
	}
}

func (r *run) explains(c call, failure *client.Error) bool {
	// The client does not repeat a batch that has two operations on one key.
	mayFail := !c.Retries || c.Kind == batchCall || c.Kind == numberedBatchCall || c.Timeout != 0
	if failure.Code == wire.CodeUnknownOutcome && failure.Problem != nil {
		// These refusals may not be recorded, so they prove nothing about an attempt that was lost.
		unrecorded := []wire.Code{wire.CodeNotANumber, wire.CodeNumberRange, wire.CodeValueTooLarge}
		mayFail = mayFail || slices.Contains(unrecorded, failure.Problem.Code)
	}
	switch failure.Code {
	case wire.CodeIdempotencyFull, wire.CodeTooManyWriters:
		return r.Settings.IdempotencyBytes != 0
	case wire.CodeWriteIDGap:
		return c.Kind == numberedBatchCall
	case wire.CodeTransactionConflict, wire.CodeLocked, wire.CodeSnapshotDisturbed:
		return mayFail
	case "", wire.CodeUnknownOutcome:
		return c.Timeout != 0 || (mayFail && r.isDisturbed())
	case wire.CodeOverloaded, wire.CodeNoLeader, wire.CodeNotReady, wire.CodeDraining, wire.CodeReadTimeout,
		wire.CodeUnreachable:
		return mayFail && r.isDisturbed()
	default:
		return false
	}
}

// checkDuration requires that a call with a single request ends within --request-timeout. The links
// of clients are never delayed.
func (r *run) checkDuration(c call, took time.Duration) {
	const margin = 100 * time.Millisecond
	if c.Retries || c.Kind == singleCall || c.Kind == concurrentCalls {
		return // a call that was part of an auto-batch may need a second request
	}
	if took > r.Settings.RequestTimeout+margin {
		r.fail(fmt.Errorf("%+v took %v, although --request-timeout is %v", c, took, r.Settings.RequestTimeout))
	} else if took >= r.Settings.RequestTimeout {
		r.coverage.add("request timeout", 1)
	}
}

// checkReplays requires that at most one reply of a record claims to be the first execution.
func checkReplays(rec *record) error {
	executions := 0
	for _, p := range rec.replies {
		// The client does not say whether the refusal of a single operation is a replay.
		if p.failure == nil && !p.replayed && (rec.call.Kind == transactionCall || p.results[0].code == "") {
			executions++
		}
	}
	if executions > 1 {
		return fmt.Errorf("a repetition is not marked as replayed: %v", rec)
	}
	return nil
}
