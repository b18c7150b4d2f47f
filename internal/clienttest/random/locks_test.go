package random

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/election"
	"github.com/kvorum/kvorum/client/lock"
	"github.com/kvorum/kvorum/client/wire"
)

const (
	// sharedName is the name of the lock, of the election and of the queue.
	sharedName  = "main"
	lockKey     = "lock:main"
	electionKey = "election:main"
	// calmPatience is longer than all other contenders of a phase can hold a lock.
	calmPatience = 10 * time.Minute
	// cleanupTime is how long Acquire and Close may go on to release what they have taken.
	cleanupTime = 3 * time.Second
)

// held is what a lock, a leadership and a job have in common.
type held interface {
	Token() uint64
	Lost() <-chan struct{}
}

// tenure is the time in which one contender believes that it has a lock, a leadership or a job.
type tenure struct {
	plan   contenderPlan
	name   string
	isCalm bool
	key    string
	token  uint64

	began, acquired, lost time.Duration
	released              time.Duration // when a release has succeeded; 0: never
	job                   string        // the key of the job
	triedDone             bool
}

func (t *tenure) String() string {
	return fmt.Sprintf("%s (%+v, began %v) had %s with the token %d from %v to %v, and released it at %v",
		t.name, t.plan, t.began, t.key, t.token, t.acquired, t.lost, t.released)
}

// contend takes a lock, a leadership or a job, holds it for some time, and gives it up.
func (w *world) contend(app *application, plan contenderPlan) {
	t := &tenure{plan: plan, name: fmt.Sprint(app.name, "-", w.unique.Add(1)), began: now()}
	if t.isCalm = isClosed(w.front.repaired); t.isCalm {
		t.plan.Patience = calmPatience
	}
	ctx, cancel := context.WithTimeout(context.Background(), t.plan.Patience)
	defer cancel()
	holding, release, err := w.acquire(ctx, app, t)
	if t.acquired = now(); t.acquired > t.began+t.plan.Patience+cleanupTime && plan.Kind != takesJob {
		w.report.add("%s has returned too long after its context had ended: %v", plan.Kind, t)
	}
	if err != nil {
		if t.isCalm && !(plan.Kind == tries && errors.Is(err, lock.ErrHeld)) {
			w.report.add("%s has failed after the faults had ended: %v: %v", plan.Kind, err, t)
		}
		return
	}
	t.token = holding.Token()
	w.front.disturb(app.name, plan.Disturbance)
	select {
	case <-holding.Lost():
		if w.report.count("lost locks"); t.isCalm {
			w.report.add("a lock was lost at %v, after the faults had ended: %v", now(), t)
		}
	case <-time.After(plan.Hold):
	}
	if t.lost = now(); isClosed(holding.Lost()) {
		pause(plan.TTL / 2) // a successor may take the lock before the release
	}
	w.giveUp(app, t, holding, release)
	if plan.ContendsAgain {
		plan.ContendsAgain = false
		w.contend(app, plan)
	}
}

func (w *world) acquire(ctx context.Context, app *application, t *tenure) (held, func(context.Context) error, error) {
	switch t.plan.Kind {
	case takesJob:
		return w.takeJob(ctx, app, t)
	case campaigns:
		t.key = electionKey
		leadership, err := election.Campaign(ctx, app.Client, sharedName, t.name, t.plan.TTL)
		return leadership, leadership.Resign, err
	}
	take := lock.Acquire
	if t.key = lockKey; t.plan.Kind == tries {
		take = lock.TryAcquire
	}
	l, err := take(ctx, app.Client, sharedName, lock.Options{TTL: t.plan.TTL, Value: t.name})
	return l, l.Release, err
}

func (w *world) giveUp(app *application, t *tenure, holding held, release func(context.Context) error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := release(ctx); err == nil {
		t.released = now()
	} else if t.isCalm {
		w.report.add("a release has failed after the faults had ended: %v: %v", err, t)
	}
	if !isClosed(holding.Lost()) {
		w.report.add("the channel of Lost is open after a release: %v", t)
	}
	w.report.count("tenures")
	w.mu.Lock()
	w.tenures = append(w.tenures, t)
	w.mu.Unlock()
	if fenced, ok := holding.(interface{ Condition() client.Comparison }); ok {
		// A successor may take the lock during the delay.
		w.at(t.plan.AddAfter/10, func() { w.checkCondition(app, t, fenced.Condition()) })
	}
}

// checkCondition checks that the condition of a lock holds only if the lock's key names the holder.
func (w *world) checkCondition(app *application, t *tenure, condition client.Comparison) {
	done, err := app.Transact(context.Background(), client.Transaction{
		If:   []client.Comparison{condition},
		Then: []client.Op{client.OpGet(t.key)},
	})
	if err != nil || !done.Succeeded {
		return
	}
	if value, err := done.Results[0].Value(); err != nil || holderIn(string(value)).Value != t.name {
		w.report.add("the condition of a lock holds while its key is %v: %v", done.Results[0], t)
	}
}

// closeWithLock closes a client that holds a lock, which Close must release.
func (w *world) closeWithLock(ctx context.Context, app *application) {
	l, err := lock.TryAcquire(ctx, app.Client, app.name, lock.Options{})
	w.close(app)
	pause(logDelay)
	if history := w.changes.of("lock:" + app.name); err != nil {
		w.report.add("%s cannot take a free lock after the faults have ended: %v", app.name, err)
	} else if !isClosed(l.Lost()) || history[len(history)-1].kind != wire.EventDeleted {
		w.report.add("Close of %s has not released its lock, whose changes are %v", app.name, history)
	}
}

// holderIn returns the holder that the value of a lock's key names, or the zero Holder.
func holderIn(value string) lock.Holder {
	holder, _ := lock.ParseHolder([]byte(value)) // an absent key has no holder
	return holder
}

func (w *world) checkTenures() {
	slices.SortFunc(w.tenures, func(a, b *tenure) int { return cmp.Compare(a.acquired, b.acquired) })
	for i, t := range w.tenures {
		history := w.changes.of(t.key)
		if err := t.checkKey(history); err != nil {
			w.report.add("%v: %v; the key's changes are %v", err, t, history)
		}
		for _, later := range w.tenures[i+1:] {
			if err := t.checkSuccessor(later); err != nil {
				w.report.add("%v:\n\t%v\n\t%v", err, t, later)
			}
		}
	}
}

// checkKey checks that the key of a lock was the holder's as long as the holder believed so.
func (t *tenure) checkKey(history []change) error {
	first := positionOf(history, t.token)
	if first < 0 || (t.plan.Kind != takesJob && holderIn(history[first].value).Value != t.name) {
		return errors.New("the token is not a revision that the holder has written")
	}
	// The ticket of a waiter that has given up during the faults may last a little longer.
	const longestHandover = 2 * time.Second
	if t.isCalm && t.plan.Kind != takesJob && t.acquired > max(t.began, history[first-1].seen)+longestHandover {
		return errors.New("a contender has waited for a free lock")
	}
	if t.lost == t.acquired {
		return nil // the holder has never believed in the lock
	}
	isOwn := func(c change) bool { return c.value == history[first].value }
	renewedInTime := func(c change) bool { return isOwn(c) && t.lost <= c.seen+t.plan.TTL-t.plan.TTL/10 }
	if !slices.ContainsFunc(history, renewedInTime) {
		return errors.New("the holder believed in the lock for more than 90% of the TTL after its last renewal")
	}
	length := slices.IndexFunc(history[first:], func(c change) bool { return !isOwn(c) })
	if length < 0 {
		if t.released != 0 {
			return errors.New("the key remains after a release")
		}
		return nil
	}
	switch end := history[first+length]; {
	case end.seen < t.lost:
		return errors.New("the key was gone while the holder believed in the lock")
	case end.kind == wire.EventExpired && end.seen < t.lost+t.plan.TTL/10-transit:
		return errors.New("the holder had less than a tenth of the TTL to stop its work")
	case t.released != 0 && end.seen > t.released+logDelay:
		return errors.New("the key remains after a release")
	}
	return nil
}

func (t *tenure) checkSuccessor(later *tenure) error {
	// A waiter counts as arrived when it has stored its ticket, which takes a few requests.
	const arrivalTime = 100 * time.Millisecond
	switch {
	case t.key != later.key || t.lost == t.acquired || later.lost == later.acquired:
	case later.acquired < t.lost:
		return errors.New("two holders believe in one lock")
	case later.token <= t.token:
		return errors.New("a later holder has no higher token")
	case t.isCalm && t.plan.Kind != takesJob && later.began+arrivalTime < t.began:
		return errors.New("a contender has passed a waiter although there was no fault")
	case t.triedDone && t.released != 0 && t.released < later.began:
		return errors.New("a job that was done is taken again")
	}
	return nil
}

// observe follows the election until ctx ends, and checks that each leader is reported once, in
// order, and with "" between two leaders.
func (w *world) observe(ctx context.Context, app *application) {
	defer w.observed.Store(new(observerEnded))
	position, last := 0, "nothing"
	for leader, err := range election.Observe(ctx, app.Client, sharedName) {
		if err != nil {
			if ctx.Err() == nil && !app.mayEndWatch(err) {
				w.report.add("the observer of the election has failed: %v", err)
			}
			return
		}
		pause(logDelay)
		history := w.changes.of(electionKey)
		namesLeader := func(c change) bool { return holderIn(c.value).Value == leader }
		skipped := slices.IndexFunc(history[position:], namesLeader)
		if (last != "nothing" && (leader == "") == (last == "")) || (leader != "" && skipped < 0) {
			w.report.add("at %v, the observer reports %q after %q; the changes are %v", now(), leader, last, history)
			return
		}
		if last = leader; leader != "" {
			position += skipped
		}
		w.observed.Store(&leader)
	}
}

// observerEnded takes the place of the observed leader when the observer has ended.
const observerEnded = "the observer has ended"

// checkObserver returns an error unless the observer has ended or knows the current leader.
func (w *world) checkObserver() error {
	observed, leader := orZero(w.observed.Load()), holderIn(w.changes.latest(electionKey).value).Value
	if observed != observerEnded && observed != leader {
		return fmt.Errorf("the observer reports the leader %q instead of %q", observed, leader)
	}
	return nil
}
