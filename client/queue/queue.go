// Package queue has durable queues of jobs.
//
// A job is a key that is deleted when the job is done. Before a worker does a job it takes a lock
// of package client/lock that belongs to this job, and renews it while it works. So:
//
//   - Each job is done at least once: if its worker dies, the lock expires and another one takes
//     the job. A job may be done twice, so doing it again must do no harm.
//   - One worker at a time has a job, until Job.Lost closes. A worker that was paused may learn of
//     that too late: Job.Token tells a later worker from an earlier one.
//   - Jobs are taken about in the order in which they were added, by the clocks of those who add
//     them.
//   - Waiting workers watch the queue, and all try to take a new job at once. So each new job costs
//     as many requests as there are waiting workers.
//
// The keys are queue:NAME:job:ID and, for the locks, queue:NAME:claim:ID. As with locks, a name
// keeps its prefix: the keys of app:mail begin with app:queue:mail:.
package queue

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/internal/namespace"
	"github.com/kvorum/kvorum/client/lock"
	"github.com/kvorum/kvorum/client/wire"
)

// DefaultVisibility is the default of Options.Visibility.
const DefaultVisibility = 30 * time.Second

// Options change a queue.
type Options struct {
	// Visibility is how long after the death of its worker a job comes back. A worker that lives
	// keeps its job as long as it likes. From lock.MinTTL; default DefaultVisibility.
	Visibility time.Duration
}

// Queue adds and takes jobs. It is safe for concurrent use, and needs no Close.
type Queue struct {
	client     *client.Client
	jobs       string // prefix of keys
	claims     string // prefix of keys
	visibility time.Duration
}

// New makes a Queue. Nothing is created in the cluster.
func New(c *client.Client, name string, o Options) (*Queue, error) {
	prefix, base := namespace.Split(name)
	if base == "" || strings.Contains(prefix, "queue:") { // its keys could be jobs of another queue
		return nil, fmt.Errorf(`queue %q: use a name such as mail or app:mail, without "queue:" in it`, name)
	}
	if o.Visibility == 0 {
		o.Visibility = DefaultVisibility
	}
	prefix += "queue:" + base
	return &Queue{client: c, jobs: prefix + ":job:", claims: prefix + ":claim:", visibility: o.Visibility}, nil
}

// Add stores a job. If the outcome of an error is
// unknown, the job may have been added.
func (q *Queue) Add(ctx context.Context, value []byte) (id string, err error) {
	id = fmt.Sprintf("%013x-%s", time.Now().UnixMicro(), rand.Text())
	// With an idempotency key the client can send it again when no reply came.
	_, err = q.client.Create(ctx, q.jobs+id, value, client.IdempotencyKey(id), client.OnlyThisCall())
	return id, err
}

// Take waits until it gets a job, or until ctx ends. Then call Done or Return.
func (q *Queue) Take(ctx context.Context) (*Job, error) {
	job, err := q.takeFirst(ctx)
	for job == nil && err == nil {
		job, err = q.takeNext(ctx)
	}
	return job, err
}

// takeFirst takes the first job that is free. Without one it returns nil.
func (q *Queue) takeFirst(ctx context.Context) (*Job, error) {
	taken := map[string]bool{}
	for claim, err := range q.client.List(ctx, client.ListOptions{Prefix: q.claims, Consistency: wire.Linearizable}) {
		if err != nil {
			return nil, err
		}
		taken[strings.TrimPrefix(claim.Key, q.claims)] = true
	}
	for item, err := range q.client.List(ctx, client.ListOptions{Prefix: q.jobs, Consistency: wire.Linearizable, PageSize: len(taken) + 10}) {
		if err != nil {
			return nil, err
		}
		id := strings.TrimPrefix(item.Key, q.jobs)
		if taken[id] {
			continue
		}
		if job, err := q.take(ctx, id); job != nil || err != nil {
			return job, err
		}
	}
	return nil, nil
}

// takeNext waits for a job that is added or comes back. It may return nil: then look again.
func (q *Queue) takeNext(ctx context.Context) (*Job, error) {
	prefix := strings.TrimSuffix(q.jobs, "job:")
	for event, err := range q.client.Watch(ctx, client.WatchOptions{Prefix: prefix, FromNow: true}) {
		if errors.Is(err, client.ErrWatchGap) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		if job, err := q.takeAfter(ctx, event); job != nil || err != nil {
			return job, err
		}
	}
	return nil, ctx.Err()
}

// takeAfter takes the job that an event makes free.
func (q *Queue) takeAfter(ctx context.Context, event client.Event) (*Job, error) {
	if event.Kind == wire.EventReady { // a job may have come before the watch began
		return q.takeFirst(ctx)
	}
	if id, isJob := strings.CutPrefix(event.Item.Key, q.jobs); isJob && event.Kind == wire.EventPut {
		return q.take(ctx, id)
	}
	id, isClaim := strings.CutPrefix(event.Item.Key, q.claims)
	if !isClaim || event.Kind == wire.EventPut {
		return nil, nil
	}
	// Mostly the job is done. Taking its lock to find out would wake all other workers again.
	if _, there, err := q.read(ctx, id); !there {
		return nil, err
	}
	return q.take(ctx, id)
}

// take takes a job, or returns nil if another worker has it or it is done.
func (q *Queue) take(ctx context.Context, id string) (*Job, error) {
	claim, err := lock.TryAcquire(ctx, q.client, id, lock.Options{TTL: q.visibility, Prefix: q.claims, Unordered: true})
	if errors.Is(err, lock.ErrHeld) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	value, there, err := q.read(ctx, id) // only now: it may have been done meanwhile
	if there {
		return &Job{ID: id, Value: value, queue: q, claim: claim}, nil
	}
	return nil, errors.Join(err, claim.Release(ctx))
}

func (q *Queue) read(ctx context.Context, id string) (value []byte, there bool, err error) {
	item, err := q.client.Get(ctx, q.jobs+id, client.Consistency(wire.Linearizable))
	if errors.Is(err, client.ErrNotFound) {
		return nil, false, nil
	}
	return item.Value, err == nil, err
}

// Job is a job that this worker has taken.
type Job struct {
	ID    string
	Value []byte
	queue *Queue
	claim *lock.Lock
}

// Lost is closed when another worker may soon take the job, and by Done and Return: see
// lock.Lock.Lost.
func (j *Job) Lost() <-chan struct{} { return j.claim.Lost() }

// Token is higher than those of all earlier workers of this job: see lock.Lock.Token.
func (j *Job) Token() uint64 { return j.claim.Token() }

// Done removes the job. After an error it may be done again, for example if ctx had ended.
func (j *Job) Done(ctx context.Context) error {
	_, err := j.queue.client.Delete(ctx, j.queue.jobs+j.ID, client.Once())
	if errors.Is(err, client.ErrNotFound) {
		err = nil // another worker has done it after Lost
	}
	return errors.Join(err, j.claim.Release(ctx))
}

// Return lets another worker take the job, at once.
func (j *Job) Return(ctx context.Context) error { return j.claim.Release(ctx) }
