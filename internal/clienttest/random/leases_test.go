package random

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/lease"
	"github.com/kvorum/kvorum/client/wire"
)

const rivalValue = "written by a rival"

// leaseOwner is an application that puts keys under a lease and keeps the lease alive.
type leaseOwner struct {
	plan   leasePlan
	app    *application
	isCalm bool
	lease  *lease.Lease

	began       time.Duration
	keys        []string                 // the keys whose Put has succeeded
	overwritten string                   // the key that the rival has written, or ""
	reported    map[string]time.Duration // when KeepAlive has reported a key as lost
	validUntil  time.Duration            // how long the keys must exist, by the last successful renewal
	ending      time.Duration            // when End was called; 0: never
	ended       time.Duration            // when End has succeeded; 0: never
}

func (o *leaseOwner) String() string {
	return fmt.Sprintf("the lease %+v of %s (began %v, valid until %v, End from %v to %v, lost keys %v)",
		o.plan, o.app.name, o.began, o.validUntil, o.ending, o.ended, o.reported)
}

func (w *world) ownLease(app *application, plan leasePlan) {
	o := &leaseOwner{plan: plan, app: app, isCalm: isClosed(w.front.repaired), began: now()}
	o.validUntil, o.reported = o.began+plan.TTL, map[string]time.Duration{}
	// Within this time the node remembers all renewals, so the lease has no reason to lose a key.
	ctx, cancel := context.WithTimeout(context.Background(), repeatWithin)
	defer cancel()
	var err error
	if o.lease, err = lease.Grant(ctx, app.Client, "", plan.TTL); !w.succeeded(o, "Grant", err) {
		return
	}
	for i := range plan.Keys {
		key := fmt.Sprintf("leased:%d:%s", w.unique.Add(1), []string{"a", "é", "b"}[i])
		if w.succeeded(o, "Put", o.lease.Put(ctx, key, []byte("leased"))) {
			o.keys = append(o.keys, key)
		}
	}
	w.front.disturb(app.name, plan.Disturbance)
	for renewal := range plan.Renewals {
		pause(plan.TTL / 3)
		if renewal == plan.RivalBefore && len(o.keys) > 0 {
			o.overwritten = o.keys[0]
			_, err := w.front.node.fetch(http.MethodPut, wire.PathKey+o.overwritten, http.Header{}, []byte(rivalValue))
			w.report.addError(err)
		}
		w.keepAlive(ctx, o)
	}
	if plan.Ends {
		if o.ending = now(); w.succeeded(o, "End", o.lease.End(ctx)) {
			o.ended = now()
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.leases = append(w.leases, o)
}

// succeeded reports whether a call of a lease has succeeded, as it must when there are no faults.
func (w *world) succeeded(o *leaseOwner, method string, err error) bool {
	if err != nil && o.isCalm {
		w.report.add("%s has failed after the faults had ended: %v: %v", method, err, o)
	}
	return err == nil
}

func (w *world) keepAlive(ctx context.Context, o *leaseOwner) {
	began, isLost := now(), isClosed(o.lease.Lost())
	if (!isLost && began >= o.validUntil-o.plan.TTL/10) || (isLost && o.isCalm) {
		w.report.add("at %v, Lost says %t of %v", began, isLost, o)
	}
	ctx, cancel := context.WithTimeout(ctx, o.plan.TTL/4)
	defer cancel()
	err := o.lease.KeepAlive(ctx)
	if lost, ok := errors.AsType[*lease.LostError](err); ok {
		for _, key := range lost.Keys {
			o.reported[key] = now()
		}
		if joined, ok := err.(interface{ Unwrap() []error }); ok && len(joined.Unwrap()) == 1 {
			err = nil // all other keys were renewed
		}
	}
	if !w.succeeded(o, "KeepAlive", err) {
		return
	}
	w.report.count("renewals of leases")
	if o.validUntil = began + o.plan.TTL; o.overwritten != "" && o.reported[o.overwritten] == 0 {
		w.report.add("KeepAlive has not reported that a rival has written %s: %v", o.overwritten, o)
	}
}

func (w *world) checkLeases() {
	for _, o := range w.leases {
		for _, key := range o.keys {
			history := w.changes.of(key)
			if err := o.checkKey(key, history, w.ledger.lacksWriters[key]); err != nil {
				w.report.add("the key %s %v: %v; the key's changes are %v", key, err, o, history)
			}
		}
	}
}

// checkKey checks the history of a key. If lacksWriters is true, a renewal may have had no write
// id, and the lease may then have lost the key together with the reply.
func (o *leaseOwner) checkKey(key string, history []change, lacksWriters bool) error {
	last, reported := history[len(history)-1], o.reported[key]
	if key == o.overwritten {
		if slices.IndexFunc(history, func(c change) bool { return c.value == rivalValue }) != len(history)-1 {
			return errors.New("was changed after a rival had written it")
		}
		return nil
	}
	isGoneBy := func(moment time.Duration) bool { return !last.isPresent() && last.seen <= moment+logDelay }
	switch {
	case lacksWriters && (reported != 0 || o.ending != 0):
	case reported != 0 && !isGoneBy(reported):
		return errors.New("is reported as lost although nobody else has written it")
	case reported == 0 && last.kind == wire.EventExpired && last.seen < o.validUntil-transit:
		return errors.New("has expired while the lease was valid")
	case last.kind == wire.EventDeleted && (o.ending == 0 || last.seen < o.ending):
		return errors.New("was deleted before End")
	case o.ended != 0 && !isGoneBy(o.ended):
		return errors.New("remains after End")
	}
	return nil
}
