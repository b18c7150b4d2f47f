package workload

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/election"
	"github.com/kvorum/kvorum/client/lock"
	"github.com/kvorum/kvorum/client/queue"
	"github.com/kvorum/kvorum/client/wire"
)

// handoverTTL is the time to live of the claims in this file. Each client here plays both the
// holder of a claim and those that wait for it.

const handoverTTL = time.Second

// claim is a lock, a leadership or a job.
type claim struct {
	holder interface {
		Token() uint64
		Lost() <-chan struct{}
	}
	release func(context.Context) error
}

// claimer waits for the claim with the given name and takes it. isFirst says that nobody has held
// the claim before.
type claimer func(ctx context.Context, c *client.Client, name string, isFirst bool) (claim, error)

func claimLock(ctx context.Context, c *client.Client, name string, _ bool) (claim, error) {
	l, err := lock.Acquire(ctx, c, name, lock.Options{TTL: handoverTTL, Prefix: applicationPrefix})
	return claim{l, l.Release}, err
}

func claimLeadership(ctx context.Context, c *client.Client, name string, _ bool) (claim, error) {
	l, err := election.Campaign(ctx, c, name, "candidate", handoverTTL)
	return claim{l, l.Resign}, err
}

func claimJob(ctx context.Context, c *client.Client, name string, isFirst bool) (claim, error) {
	q, err := queue.New(c, name, queue.Options{Visibility: handoverTTL})
	if err == nil && isFirst {
		_, err = q.Add(ctx, nil)
	}
	if err != nil {
		return claim{}, err
	}
	job, err := q.Take(ctx)
	return claim{job, job.Return}, err
}

// cuttableConn sends nothing while isCut is set.
type cuttableConn struct {
	net.Conn
	isCut *atomic.Bool
}

func (c cuttableConn) Write(b []byte) (int, error) {
	if c.isCut.Load() {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(b)
}

// handOver takes a claim and lets a second Go client wait for it. The holder then either releases
// the claim or is cut off from the cluster, and the waiter must get the claim.
func (p *application) handOver() {
	var isCut atomic.Bool
	holder := p.newClient(p.number+1, func(c *client.Config) {
		c.Consistency = wire.Stale // locks, elections and queues must not depend on the default consistency
		c.Retry.Base = 100 * time.Millisecond
		c.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			conn, err := p.dial(ctx, address)
			if err != nil {
				return nil, err
			}
			return cuttableConn{conn, &isCut}, nil
		}
	})
	defer holder.Close()
	for n := 0; p.next(); n++ {
		name := fmt.Sprintf("handover%d-%d", p.number, n)
		take := oneOf[claimer](p.random, claimLock, claimLock, claimLeadership, claimJob)
		isCut.Store(false) // the timer of the last round may have fired late
		first, err := take(p.ctx, holder, name, true)
		if p.check(err); err != nil {
			continue
		}
		end := oneOf(p.random, func() { p.cutOff(name, first, &isCut) }, func() {
			p.check(first.release(context.Background()))
		})
		ending := time.AfterFunc(oneOf(p.random, 0, handoverTTL/50, handoverTTL/2, handoverTTL*3/2), end)
		second, err := take(p.due, p.client, name, false)
		ending.Stop()
		p.checkWait(name, err)
		if err == nil {
			p.checkSuccessor(name, first, second)
		}
		isCut.Store(false)
		p.check(first.release(context.Background()))
		if err == nil {
			p.checkStillHeld(name, second, take)
			p.check(second.release(context.Background()))
		}
	}
}

// cutOff blocks the holder's connections, so that it cannot renew its claim. The holder must report
// the claim as lost before the time to live is over.
func (p *application) cutOff(name string, held claim, isCut *atomic.Bool) {
	isCut.Store(true)
	select {
	case <-held.holder.Lost():
	case <-time.After(handoverTTL * 92 / 100):
		p.Broken(LockExclusion.errorf(
			"the holder of %s cannot renew it, and does not give up after nine tenths of its time to live", name))
	}
}

// checkWait reports a broken promise if a waiter still did not have the claim long after the last
// fault.
func (p *application) checkWait(name string, err error) {
	if p.check(err); err != nil && p.due.Err() != nil && p.CatchUp > 0 {
		p.Broken(LockProgress.errorf("%s is free, and its waiter does not get it: %v", name, err))
	}
}

// checkSuccessor checks that the second holder has a higher token, and that the first holder knows
// that it has lost the claim. Call it as soon as the second holder has the claim.
func (p *application) checkSuccessor(name string, first, second claim) {
	p.succeeded(HandedOver)
	if second.holder.Token() <= first.holder.Token() {
		p.Broken(LockFencing.errorf("%s has the token %d after %d", name, second.holder.Token(), first.holder.Token()))
	}
	// A holder assumes that the nodes' clocks run at most 10% too fast. The clocks of a run may be
	// faster, so the holder gets extra time to notice its loss.
	grace := max(0, handoverTTL*9/10-p.leastLife(handoverTTL)) + 10*time.Millisecond
	select {
	case <-first.holder.Lost():
	case <-time.After(grace):
		p.Broken(LockExclusion.errorf("%s has two holders, with the tokens %d and %d",
			name, first.holder.Token(), second.holder.Token()))
	}
}

// checkStillHeld briefly tries to take a claim that is held, to check that the late release by the
// previous holder has not freed it.
func (p *application) checkStillHeld(name string, held claim, take claimer) {
	ctx, cancel := context.WithTimeout(p.ctx, handoverTTL/10)
	defer cancel()
	if next, err := take(ctx, p.client, name, false); err == nil {
		p.checkSuccessor(name, held, next)
		p.check(next.release(context.Background()))
	}
}

// lineUp holds a lock while several waiters arrive one after the other. They must get the lock in
// the order of their arrival, unless the round takes so long that a waiter's ticket may have
// expired.
func (p *application) lineUp() {
	const waiters = 3
	for n := 0; p.sleep(time.Duration(p.random.IntN(2000)) * time.Millisecond); n++ {
		name, began := fmt.Sprint("line", n), time.Now()
		first, err := lock.TryAcquire(p.ctx, p.client, name, lock.Options{TTL: handoverTTL, Prefix: applicationPrefix})
		if p.check(err); err != nil {
			continue
		}
		isInTime := func() bool { return time.Since(began) < p.leastLife(handoverTTL) }
		var waiting sync.WaitGroup
		tokens := make([]uint64, waiters)
		for i := range tokens {
			waiting.Go(func() {
				got, err := claimLock(p.due, p.client, name, false)
				if p.checkWait(name, err); err == nil {
					tokens[i] = got.holder.Token()
					p.check(got.release(context.Background()))
				}
			})
			for tickets := []string(nil); len(tickets) <= i && isInTime(); {
				time.Sleep(30 * time.Millisecond)
				// after an error, the loop tries again
				tickets, _ = p.keysWithPrefix(applicationPrefix + name + "/queue/")
			}
		}
		p.check(first.Release(context.Background()))
		waiting.Wait()
		if isInTime() && !slices.Contains(tokens, 0) && !slices.IsSorted(tokens) {
			p.Broken(LockFairness.errorf("the waiters of %s, in order of arrival, got the tokens %v", name, tokens))
		}
	}
}
