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

// The programs of this file play both the holder of something and those who wait for it.

const handoverTTL = time.Second

// claim is a lock, a leadership or a job.
type claim struct {
	holder interface {
		Token() uint64
		Lost() <-chan struct{}
	}
	release func(context.Context) error
}

// claimer waits for the claim with a name. isFirst says that nobody has had it.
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

// handOver takes a claim while another client waits for it. The holder releases it, or is cut off.
func (p *application) handOver() {
	var isCut atomic.Bool
	holder := p.newClient(p.number+1, func(c *client.Config) {
		c.Consistency = wire.Stale // the recipes must not depend on the default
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
		name, take := fmt.Sprintf("handover%d-%d", p.number, n), oneOf[claimer](p.random, claimLock, claimLock, claimLeadership, claimJob)
		isCut.Store(false) // the timer of the last round may have fired late
		first, err := take(p.ctx, holder, name, true)
		if p.check(err); err != nil {
			continue
		}
		end := oneOf(p.random, func() { p.cutOff(name, first, &isCut) }, func() { p.check(first.release(context.Background())) })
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

// cutOff ends the renewals of a holder. It must give up before its time to live is over.
func (p *application) cutOff(name string, held claim, isCut *atomic.Bool) {
	isCut.Store(true)
	select {
	case <-held.holder.Lost():
	case <-time.After(handoverTTL * 92 / 100):
		p.Broken(LockExclusion.errorf("the holder of %s cannot renew it, and does not give up after nine tenths of its time to live", name))
	}
}

// checkWait reports a wait that has lasted until long after the last fault.
func (p *application) checkWait(name string, err error) {
	if p.check(err); err != nil && p.due.Err() != nil && p.CatchUp > 0 {
		p.Broken(LockProgress.errorf("%s is free, and its waiter does not get it: %v", name, err))
	}
}

// checkSuccessor is called when the second holder has just got the claim.
func (p *application) checkSuccessor(name string, first, second claim) {
	p.succeeded(HandedOver)
	if second.holder.Token() <= first.holder.Token() {
		p.Broken(LockFencing.errorf("%s has the token %d after %d", name, second.holder.Token(), first.holder.Token()))
	}
	// A holder allows for clocks that are a tenth too fast. Those of a run may be faster.
	grace := max(0, handoverTTL*9/10-p.leastLife(handoverTTL)) + 10*time.Millisecond
	select {
	case <-first.holder.Lost():
	case <-time.After(grace):
		p.Broken(LockExclusion.errorf("%s has two holders, with the tokens %d and %d", name, first.holder.Token(), second.holder.Token()))
	}
}

// checkStillHeld asks for a claim for a short time. A late release must not have freed it.
func (p *application) checkStillHeld(name string, held claim, take claimer) {
	ctx, cancel := context.WithTimeout(p.ctx, handoverTTL/10)
	defer cancel()
	if next, err := take(ctx, p.client, name, false); err == nil {
		p.checkSuccessor(name, held, next)
		p.check(next.release(context.Background()))
	}
}

// lineUp lets waiters arrive one after the other at a lock that it holds. They must get it in this
// order, unless the round takes so long that a ticket may have expired.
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
				tickets, _ = p.keysWithPrefix(applicationPrefix + name + "/queue/") // after an error it asks again
			}
		}
		p.check(first.Release(context.Background()))
		waiting.Wait()
		if isInTime() && !slices.Contains(tokens, 0) && !slices.IsSorted(tokens) {
			p.Broken(LockFairness.errorf("the waiters of %s, in order of arrival, got the tokens %v", name, tokens))
		}
	}
}
