// Package queue provides durable job queues.
//
// A job is a key that is deleted when the job is done. Before a worker processes a job, it takes
// the job's lock (see package client/lock), and renews the lock while it works. This has the
// following consequences:
//
//   - Each job is processed at least once. If its worker dies, the lock expires and another worker
//     takes the job. A job may therefore be processed twice, so processing must be idempotent.
//   - Only one worker at a time has a job, until the channel of Job.Lost is closed. A paused worker
//     may notice this too late. Use Job.Token to distinguish a later worker from an earlier one.
//   - Jobs are taken roughly in the order in which they were added, according to the clocks of the
//     producers.
//   - Waiting workers watch the queue, and all of them try to take a new job at the same time. So
//     the number of requests for each new job grows with the number of waiting workers.
//
// Jobs have the keys queue:NAME:job:ID, and their locks have the keys queue:NAME:claim:ID. As with
// locks, the prefix of the name stays in front: the keys of the queue app:mail begin with
// app:queue:mail:.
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

// Options configure a queue.
type Options struct {
	// Visibility is how long it takes for a job to become available again after its worker has
	// died. A live worker keeps its job for as long as it needs. The minimum is lock.MinTTL, and
	// the default is DefaultVisibility.
	Visibility time.Duration
}

// Queue adds and takes jobs. It is safe for concurrent use, and needs no Close.
type Queue struct {
	client     *client.Client
	jobs       string // prefix of the keys of jobs
	claims     string // prefix of the keys of the jobs' locks
	visibility time.Duration
}

// New makes a Queue. Nothing is created in the cluster.
func New(c *client.Client, name string, o Options) (*Queue, error) {
	prefix, base := namespace.Split(name)
	// with "queue:" in the prefix, this queue's keys could look like jobs of another queue
	if base == "" || strings.Contains(prefix, "queue:") {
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
	_, err = q.client.Create(ctx, q.jobs+id, value)
	return id, err
}

// Take waits until it gets a job, or until ctx ends. The caller must finish the job with Job.Done
// or Job.Return.
func (q *Queue) Take(ctx context.Context) (*Job, error) {
	job, err := q.takeFirst(ctx)
	for job == nil && err == nil {
		job, err = q.takeNext(ctx)
	}
	return job, err
}

// takeFirst takes the first job that no worker has. It returns nil if there is no such job.
func (q *Queue) takeFirst(ctx context.Context) (*Job, error) {
	taken := map[string]bool{}
	for claim, err := range q.client.List(ctx, client.ListOptions{Prefix: q.claims, Consistency: wire.Linearizable}) {
		if err != nil {
			return nil, err
		}
		taken[strings.TrimPrefix(claim.Key, q.claims)] = true
	}
	for item, err := range q.client.List(ctx, client.ListOptions{
		Prefix:      q.jobs,
		Consistency: wire.Linearizable,
		PageSize:    len(taken) + 10,
	}) {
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

// takeNext waits until a job is added or released, and takes it. If the watch has a gap, takeNext
// returns nil, nil, and the caller must call it again.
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

// takeAfter tries to take the job that a watch event has made available. It returns nil if it gets
// no job.
func (q *Queue) takeAfter(ctx context.Context, event client.Event) (*Job, error) {
	switch event.Kind {
	case wire.EventReady: // a job may have been added before the watch began
		return q.takeFirst(ctx)
	case wire.EventStale: // the watch resumes by itself
		return nil, nil
	}
	if id, isJob := strings.CutPrefix(event.Item.Key, q.jobs); isJob && event.Kind == wire.EventPut {
		return q.take(ctx, id)
	}
	id, isClaim := strings.CutPrefix(event.Item.Key, q.claims)
	if !isClaim || event.Kind == wire.EventPut {
		return nil, nil
	}
	// A job's lock has disappeared, usually because the job is done. Check that the job still
	// exists before taking its lock, because taking and releasing the lock would wake all other
	// workers again.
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
	// read after taking the lock, because another worker may have finished the job meanwhile
	value, there, err := q.read(ctx, id)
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

// Lost returns a channel that is closed when another worker may soon take the job. Done and Return
// also close it. See lock.Lock.Lost.
func (j *Job) Lost() <-chan struct{} { return j.claim.Lost() }

// Token returns a fencing token that is higher than the tokens of all earlier workers of this job;
// see lock.Lock.Token.
func (j *Job) Token() uint64 { return j.claim.Token() }

// Done removes the job from the queue. If it returns an error, for example because ctx has ended,
// another worker may process the job again.
func (j *Job) Done(ctx context.Context) error {
	_, err := j.queue.client.Delete(ctx, j.queue.jobs+j.ID)
	if errors.Is(err, client.ErrNotFound) {
		err = nil // this worker had lost the job, and another worker has finished it
	}
	return errors.Join(err, j.claim.Release(ctx))
}

// Return puts the job back, so that another worker can take it at once.
func (j *Job) Return(ctx context.Context) error { return j.claim.Release(ctx) }
