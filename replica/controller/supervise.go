package controller

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/replica/raftstore"
	"github.com/kvorum/kvorum/wire"
)

// supervise starts raft, and then runs its loops until the controller closes: leadership, leader
// timeout, slow leaders, commit points, catching up, health, and expiry. Close waits for it.
func (c *Controller) supervise() {
	g, err := c.startGroup(c.stores)
	if err != nil {
		c.fail(err)
		return
	}
	c.group.Store(g)
	var loops sync.WaitGroup
	for _, loop := range []func(){c.superviseLeadership, c.superviseLeaderTimeout, c.slowLeader.run, c.passCommitPoints, c.catchUp, c.superviseHealth, c.superviseExpiry} {
		loops.Add(1)
		go func() {
			defer loops.Done()
			loop()
		}()
	}
	loops.Wait()
}

// tick is how often the loops poll what raft does not announce.
func (c *Controller) tick() time.Duration {
	return min(max(c.cfg.Tuning.HeartbeatTimeout/5, 10*time.Millisecond), 200*time.Millisecond)
}

// superviseLeadership starts each term that this node leads. It looks at raft's state and term;
// LeaderCh only wakes it early, since that channel drops all but the newest change.
func (c *Controller) superviseLeadership() {
	for {
		var changed <-chan bool
		again := c.tick()
		if r := c.raft(); r != nil {
			c.startTerm(r)
			changed = r.LeaderCh()
			if r.State() != raft.Leader || c.Leading() {
				again = untilBeat(5 * again)
			}
		}
		select {
		case <-changed:
		case <-time.After(again):
		case <-c.closed:
			return
		}
	}
}

// catchUp makes the node ready once it has applied everything that was committed at some moment
// after its start.
func (c *Controller) catchUp() {
	for {
		leaderChanged := c.LeaderChanged()
		ctx, cancel := context.WithTimeout(c.ctx, 2*c.cfg.Tuning.ElectionTimeout)
		_, receipt, err := c.Read(ctx, ReadOptions{Consistency: wire.Linearizable})
		cancel()
		if err == nil {
			c.caughtUp.Store(true)
			c.log.Info("caught up", "index", receipt.Index, "took", time.Since(c.started))
			c.stores.ReleasePages() // the start has read the whole log
			return
		}
		again := c.tick()
		if c.Leader() != "" { // nothing announces that it has applied an entry of its term
			again /= 10
		}
		select {
		case <-c.closed:
			return
		case <-leaderChanged:
		case <-time.After(again):
		}
	}
}

// superviseHealth looks after the disk and the size of the log, and repairs states of raft that do
// not end by themselves.
func (c *Controller) superviseHealth() {
	for {
		select {
		case <-time.After(c.disk.UntilNextThreshold(untilBeat(c.tick()))):
		case <-c.closed:
			return
		}
		c.disk.Probe(c.cfg.Tuning.DiskProbeInterval)
		if c.mustCheckMapping.CompareAndSwap(true, false) {
			if err := c.stores.CheckMapping(); err != nil {
				c.fail(err)
			}
		}
		if err := c.stores.Damage(); err != nil { // a write may have found it
			c.fail(err)
		}
		switch c.disk.State() {
		case raftstore.DiskOK:
			c.repair()
			c.boundDiskUse()
			if c.disk.Slow() && c.ledFor() > 2*c.cfg.Tuning.DiskStallTimeout {
				c.sendTimeoutNowIf(c.isDiskSlowOrFull)
			}
		case raftstore.DiskStalled:
			c.stalled.fire()
		}
	}
}

// Snapshot takes a snapshot now and returns its last index. If nothing was written since the newest
// snapshot, it returns the index of that one.
func (c *Controller) Snapshot(ctx context.Context) (uint64, error) {
	r := c.raft()
	if r == nil {
		return 0, newError(wire.CodeNotReady, c.notStartedDetail())
	}
	timeout := time.Minute
	if deadline, ok := ctx.Deadline(); ok {
		timeout = time.Until(deadline)
	}
	c.limitTrailing(r)
	future := r.Snapshot()
	if err := c.await(future, timeout); err != nil && err != raft.ErrNothingNewToSnapshot {
		return 0, newError(wire.CodeConflict, "no snapshot could be taken: "+err.Error())
	}
	index, _, err := c.stores.Snapshots.Newest()
	if err != nil {
		return 0, newError(wire.CodeInternal, "snapshots cannot be listed: "+err.Error())
	}
	return index, nil
}
