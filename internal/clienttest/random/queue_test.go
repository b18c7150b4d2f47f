package random

import (
	"context"
	"errors"
	"slices"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/queue"
)

const (
	jobPrefix   = "queue:main:job:"
	claimPrefix = "queue:main:claim:"
)

// takeJob waits for a job. Each worker also adds one job, so that there are enough for all workers.
func (w *world) takeJob(ctx context.Context, app *application, t *tenure) (held, func(context.Context) error, error) {
	q, err := queue.New(app.Client, sharedName, queue.Options{Visibility: t.plan.TTL})
	if err != nil {
		return nil, nil, err
	}
	w.actors.Go(func() {
		pause(t.plan.AddAfter)
		w.addJob(q, t.name)
	})
	job, err := q.Take(ctx)
	if err != nil {
		return nil, nil, err
	}
	t.key, t.job = claimPrefix+job.ID, jobPrefix+job.ID
	if history := w.changes.of(t.job); len(history) < 2 || history[1].value != string(job.Value) {
		w.report.add("the job %s has the value %q, but its changes are %v", job.ID, job.Value, history)
	}
	if t.plan.ReturnsTheJob {
		return job, job.Return, nil
	}
	t.triedDone = true
	return job, job.Done, nil
}

func (w *world) addJob(q *queue.Queue, value string) {
	id, err := q.Add(context.Background(), []byte(value))
	pause(logDelay)
	isStored := len(w.changes.of(jobPrefix+id)) > 1
	if (err == nil && !isStored) || (errors.Is(err, client.ErrNotApplied) && isStored) {
		w.report.add("Add has returned the error %v, but the job's changes are %v", err, w.changes.of(jobPrefix+id))
	}
}

// checkJobs checks that a job is stored once, and stays exactly until a worker is done with it.
func (w *world) checkJobs() {
	for _, key := range w.changes.keysWith(jobPrefix) {
		history := w.changes.of(key)
		mayBeDone := func(t *tenure) bool { return t.job == key && t.triedDone }
		isDone := func(t *tenure) bool { return mayBeDone(t) && t.released != 0 }
		problem := ""
		switch isPresent := history[len(history)-1].isPresent(); {
		case len(history) > 3:
			problem = "was stored twice"
		case isPresent && slices.ContainsFunc(w.tenures, isDone):
			problem = "is done, but still in the queue"
		case !isPresent && !slices.ContainsFunc(w.tenures, mayBeDone):
			problem = "has disappeared before it was done"
		}
		if problem != "" {
			w.report.add("the job %s %s; its changes are %v", key, problem, history)
		}
	}
}
