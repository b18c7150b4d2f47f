package random

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// checkOperations compares what each call has returned with what the front end has seen.
func (l *ledger) checkOperations(faults faultPlan) {
	checks := []func(*operation) error{
		checkAppliedOnce, checkOutcome, checkAnswer, checkUnknownIsNecessary, checkAttempts, checkWaits,
		checkBatchKeepsOrder, checkPersistence, checkCalmOperation, l.checkWriterIsDropped,
		func(o *operation) error { return checkEnd(o.call) },
	}
	if faults.OnlyOneEndpointHangs {
		checks = append(checks, checkFailover)
	}
	for _, o := range l.operations {
		for _, check := range checks {
			if err := check(o); err != nil {
				l.report.add("%v: %v\n\tsettings: %+v", err, o, o.call.app.settings)
			}
		}
	}
}

// applications returns the attempts that the node has answered with success, also those of an
// earlier call of the same write.
func (o *operation) applications() []*attempt {
	return slices.DeleteFunc(o.allAttempts(), func(a *attempt) bool { return !a.isApplied() })
}

func (o *operation) allAttempts() []*attempt {
	return slices.Concat(orZero(o.earlier).attempts, o.attempts)
}

// isFinal reports whether a code is the result of an execution, which no retry would change.
func isFinal(code wire.Code) bool {
	return code == wire.CodeNotFound || code == wire.CodePreconditionFailed || code == wire.CodeNotANumber ||
		code == wire.CodeNumberRange
}

// isAnswered reports whether the call has returned the result of an execution.
func (o *operation) isAnswered() bool { return o.err == nil || isFinal(asError(o.err).Code) }

func checkAppliedOnce(o *operation) error {
	applied := o.applications()
	if !o.isWrite || o.call.plan.Kind == deletePrefixCall || len(applied) == 0 {
		return nil
	}
	first, executions := applied[0], 0
	for _, a := range applied {
		// The results of a batch do not say whether they are replayed.
		if !a.answer.replayed && a.exchange.kind != batchRequest {
			executions++
		}
		isRepetition := a.identity() != "" && a.identity() == first.identity() &&
			a.answer.revision == first.answer.revision
		if executions > 1 || (a != first && !isRepetition) {
			return errors.New("a write was applied twice")
		}
		isForgotten := func(later *attempt) bool { return later.exchange.arrived > a.executed+wire.WriteIDLifetime }
		if !a.writeID.IsZero() && slices.ContainsFunc(o.attempts, isForgotten) {
			return errors.New("a write was sent again when the node no longer had to remember its id")
		}
	}
	return nil
}

func checkOutcome(o *operation) error {
	outcome, isApplied := client.OutcomeOf(o.err), len(o.applications()) > 0
	switch {
	case !outcome.Valid():
		return errors.New("a call has no outcome")
	case !o.isWrite:
		return nil
	case isApplied && (outcome == wire.NotApplied || errors.Is(o.call.err, client.ErrNotApplied)):
		return errors.New("a write was applied, but is reported as not applied")
	case !isApplied && outcome == wire.Applied:
		return errors.New("a write was not applied, but is reported as applied")
	}
	return nil
}

// checkAnswer checks that the result of a call is what the node has answered during the call.
func checkAnswer(o *operation) error {
	if o.call.plan.Kind == deletePrefixCall {
		return checkDeletion(o)
	}
	if !o.isAnswered() {
		return nil
	}
	returned := o.answer
	if o.err != nil {
		returned = answerInError(o.err)
	}
	for _, a := range o.attempts {
		if a.executed != 0 && a.executed <= o.call.ended && a.answer == returned {
			return nil
		}
	}
	return errors.New("a call has returned a result that the node has not given")
}

func checkDeletion(o *operation) error {
	var deleted, told uint64
	isComplete := false
	for _, a := range o.applications() {
		if a.exchange.received != 0 {
			told, isComplete = told+a.answer.revision, a.answer.value == "true"
		}
		deleted += a.answer.revision
	}
	if o.answer.revision < told || o.answer.revision > deleted || (o.err == nil && !isComplete) {
		return fmt.Errorf("the client was told of %d of %d deleted keys (complete: %t)", told, deleted, isComplete)
	}
	return nil
}

// definiteAttempts returns the attempts whose answers have certainly reached the call.
func (o *operation) definiteAttempts() (definite []*attempt) {
	const shortestFailover = 1250 * time.Millisecond
	earliestStart := o.call.began
	for _, a := range o.attempts {
		received := a.exchange.received
		// A call that leaves an endpoint does not end its auto-batch, whose reply may still arrive.
		mayBeLeft := a.exchange.kind == autoBatchRequest && received-earliestStart >= shortestFailover
		if received != 0 && received <= o.call.ended && !mayBeLeft {
			definite, earliestStart = append(definite, a), received
		}
	}
	return definite
}

func checkUnknownIsNecessary(o *operation) error {
	failure, definite := asError(o.err), o.definiteAttempts()
	isInDoubt := func(a *attempt) bool { return a.answer.code == wire.CodeWriteIDPassed }
	switch {
	case failure.Outcome != wire.Unknown:
		return nil
	case !o.isWrite && o.call.plan.Kind != transactionCall:
		return errors.New("a read has an unknown outcome")
	case o.mayHaveEarlierCall, len(definite) < len(o.attempts), slices.ContainsFunc(definite, isInDoubt):
		return nil
	case o.call.plan.Kind == deletePrefixCall && o.answer.revision > 0:
		return nil
	case o.call.app.settings.MaxConnections != 0 && failure.Attempts != len(definite):
		return nil // a request that gets a connection at the moment of its timeout may never arrive
	}
	return errors.New("the outcome is unknown although every attempt had a definite answer")
}

// checkAttempts checks the limit of attempts. It leaves out reads, which net/http may repeat.
func checkAttempts(o *operation) error {
	limit := o.call.app.settings.Retry.MaxAttempts
	if limit == 0 || !o.isWrite || o.call.plan.Kind == deletePrefixCall {
		return nil
	}
	count := map[string]int{} // the limit applies again if the write must change its id
	for _, a := range o.attempts {
		if a.answer.code != wire.CodeSendAlone {
			count[a.identity()]++
		}
		if count[a.identity()] > limit {
			return fmt.Errorf("a write was sent more than %d times", limit)
		}
	}
	return nil
}

// checkBatchKeepsOrder checks that no retry can change the order of two operations on one key.
func checkBatchKeepsOrder(o *operation) error {
	for i, a := range o.attempts {
		hasSameKey := func(other *attempt) bool { return other != a && other.key == a.key }
		if a.exchange.kind == batchRequest && a.executed != 0 && i+1 < len(o.attempts) &&
			slices.ContainsFunc(a.exchange.attempts, hasSameKey) {
			return errors.New("a batch with two operations on one key was executed and sent again")
		}
	}
	return nil
}

// checkWaits checks the backoff and the Retry-After between a refusal and the next attempt.
func checkWaits(o *operation) error {
	policy := o.call.app.settings.Retry
	backoff := min(policy.Base, policy.Max)
	for _, a := range o.definiteAttempts() {
		next := slices.Index(o.attempts, a) + 1
		if a.isApplied() || next == len(o.attempts) || o.attempts[next].identity() != a.identity() {
			break // the next request, if any, is not a retry
		}
		if !a.answer.code.IsTemporary() {
			continue
		}
		least := backoff / 2
		switch a.answer.code {
		case wire.CodeNoLeader, wire.CodeLocked, wire.CodeIdempotencyFull: // another node would refuse, too
			least = max(least, a.retryAfter)
		case wire.CodeOverloaded:
			least = min(a.retryAfter, time.Second)
		}
		if waited := o.attempts[next].exchange.arrived - a.exchange.received; waited < least {
			return fmt.Errorf("request %d came %v after a refusal, instead of at least %v", next+1, waited, least)
		}
		backoff = min(2*backoff, policy.Max)
	}
	return nil
}

// deadline returns when a call must end at the latest.
func (c *call) deadline() time.Duration {
	var limits []time.Duration
	if c.plan.Patience > 0 {
		limits = append(limits, c.began+c.plan.Patience)
	}
	if c.plan.Kind != listCall && c.plan.Kind != deletePrefixCall { // their timeout is for each request
		limits = append(limits, c.began+c.app.settings.Timeout)
	}
	return slices.Min(append(limits, max(c.began, c.app.closed)))
}

func checkEnd(c *call) error {
	if c.ended > c.deadline() {
		return fmt.Errorf("a call has returned after %v, when its time was over or its client was closed", c.deadline())
	}
	if c.began > c.app.closed && c.err != nil && !errors.Is(c.err, client.ErrClosed) {
		return errors.New("a call of a closed client has failed with another error than ErrClosed")
	}
	return nil
}

// checkPersistence checks that a call does not give up while a retry is safe and has time.
func checkPersistence(o *operation) error {
	c, failure := o.call, asError(o.call.err)
	if c.err == nil || isFinal(orZero(failure.Problem).Code) ||
		failure.Attempts == c.app.settings.Retry.MaxAttempts ||
		failure.Status == http.StatusInsufficientStorage || c.plan.Kind == deletePrefixCall {
		return nil
	}
	longestWait := c.app.settings.Retry.Max
	for _, a := range o.attempts {
		isUnsafe := a.isWrite && (a.identity() == "" || a.answer.code == wire.CodeWriteIDPassed)
		mayBeUnsafe := a.exchange.kind == batchRequest // this depends on the other operations
		if isUnsafe || mayBeUnsafe {
			return nil
		}
		longestWait = max(longestWait, a.retryAfter)
	}
	// The client expects the next attempt to take as long as the last one.
	needed := longestWait + c.ended - c.began
	if len(o.attempts) > 0 && c.ended+needed < min(c.deadline(), c.began+repeatWithin) {
		return errors.New("a call has given up although it had time for a safe retry")
	}
	return nil
}

// mustSucceed reports whether neither a fault nor its caller can make a call fail.
func (c *call) mustSucceed() bool { return c.isCalm && c.plan.Patience == 0 }

// wasRefused reports whether an attempt was refused. The node does so if a transaction holds a key.
func (o *operation) wasRefused() bool {
	return slices.ContainsFunc(o.attempts, func(a *attempt) bool { return a.answer.code.IsTemporary() })
}

func checkCalmOperation(o *operation) error {
	if o.call.mustSucceed() && !o.isAnswered() && !o.wasRefused() {
		return errors.New("a call has failed after the faults had ended")
	}
	return nil
}

// checkFailover checks a scenario whose only fault is one endpoint that hangs.
func checkFailover(o *operation) error {
	// A call needs 2 s to leave the endpoint, and then waits for its backoff.
	const longest = 5 * time.Second
	c := o.call
	mayRetry := c.plan.Kind == singleCall && c.app.settings.Retry.MaxAttempts == 0
	if mayRetry && !o.wasRefused() && c.ended > c.began+longest {
		return errors.New("a call has waited for an endpoint that hangs although another endpoint works")
	}
	return nil
}

// checkWriterIsDropped checks that the caller can repeat a write whose outcome is unknown.
func (l *ledger) checkWriterIsDropped(o *operation) error {
	failure := asError(o.err)
	if failure.Outcome != wire.Unknown || len(o.attempts) == 0 {
		return nil
	}
	last := o.attempts[len(o.attempts)-1]
	// After these refusals, the write may have got another id, with which it has not arrived.
	mayHaveChanged := last.answer.code == wire.CodeWriteIDPassed || last.answer.code == wire.CodeTooManyWriters
	if !mayHaveChanged && (failure.WriteID != last.writeID || failure.IdempotencyKey != last.idempotencyKey) {
		return fmt.Errorf("the error offers the id %s", cmp.Or(failure.IdempotencyKey, failure.WriteID.String()))
	}
	if l.highest[failure.WriteID.Writer] > failure.WriteID.Number {
		return errors.New("a writer was used again after an unknown outcome")
	}
	return nil
}
