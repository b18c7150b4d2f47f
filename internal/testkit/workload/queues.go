package workload

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/queue"
)

// jobs is shared by the workers of one queue. It checks that a job stays in the queue until it is
// done and never comes back afterwards, and that no two workers get the same job with the same
// token.
type jobs struct {
	mu   sync.Mutex
	byID map[string]*job
}

// job is what the workers know of one job.
type job struct {
	tokens    map[uint64]bool // tokens with which workers have taken the job
	mayBeDone bool            // a worker has begun to remove it
	done      time.Time       // when a worker's Done returned; zero if none has
}

const queueName = "work"

// work alternately adds a job and takes one. It gives some jobs back to the queue instead of
// completing them.
func (j *jobs) work(p *application) {
	q, err := queue.New(p.client, queueName, queue.Options{Visibility: 2 * time.Second})
	if err != nil {
		panic(err) // the name is valid
	}
	for p.next() {
		added, err := q.Add(context.Background(), []byte("x"))
		p.check(err)
		for again := true; again && p.next(); {
			again = j.takeOne(p, q)
		}
		if err == nil {
			j.checkKept(p, added)
		}
	}
}

// takeOne takes a job, and either completes it or gives it back. It reports whether it gave the job
// back.
func (j *jobs) takeOne(p *application, q *queue.Queue) (isReturned bool) {
	began := time.Now()
	waiting, cancel := context.WithTimeout(p.ctx, 3*time.Second)
	defer cancel()
	taken, err := q.Take(waiting)
	p.check(err)
	if err != nil {
		return false
	}
	p.succeeded(JobTaken)
	isReturned = p.random.IntN(4) == 0
	j.change(taken.ID, func(o *job) {
		if !o.done.IsZero() && o.done.Before(began) {
			p.Broken(QueueDelivery.errorf("job %s was done, and has come back", taken.ID))
		}
		if o.tokens[taken.Token()] {
			p.Broken(QueueDelivery.errorf("two workers have got job %s with token %d", taken.ID, taken.Token()))
		}
		o.tokens[taken.Token()], o.mayBeDone = true, o.mayBeDone || !isReturned
	})
	if isReturned {
		p.check(taken.Return(context.Background()))
		j.checkKept(p, taken.ID)
		return true
	}
	err = taken.Done(context.Background())
	p.check(err)
	if err == nil {
		j.change(taken.ID, func(o *job) { o.done = time.Now() })
	}
	return false
}

// checkKept reports a job that is gone although nobody has done it.
func (j *jobs) checkKept(p *application, id string) {
	_, err := p.client.Get(context.Background(), "queue:"+queueName+":job:"+id)
	p.check(err)
	j.change(id, func(o *job) {
		if errors.Is(err, client.ErrNotFound) && !o.mayBeDone {
			p.Broken(QueueDelivery.errorf("job %s is gone, and nobody has done it", id))
		}
	})
}

func (j *jobs) change(id string, f func(*job)) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.byID[id] == nil {
		j.byID[id] = &job{tokens: map[uint64]bool{}}
	}
	f(j.byID[id])
}
