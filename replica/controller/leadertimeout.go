package controller

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// Raft checks for a silent leader only when a timer fires that is drawn anew each time, between one
// and two heartbeat timeouts. So it finds out between one and three timeouts after the last
// message. And a follower that has not found out yet refuses its vote to one that has, so an
// election waits for the slower of two followers: 2.06 timeouts in the median.
//
// The functions here make each follower check as soon as --heartbeat-timeout is over. They only
// trigger raft's own check, which decides by raft's own clock. If a follower is wrong about the
// leader, it asks for pre-votes, which the others refuse.

// timeoutNudge is added to the heartbeat timeout in raft's configuration. Lowering the timeout
// triggers the check, and raft accepts no timeout below the leader lease.
const timeoutNudge = time.Nanosecond

// staggerDivisor sets how much longer each replica waits than the one before it: the heartbeat
// timeout divided by this. Two candidates of the same moment win each other's pre-vote and lose
// each other's vote, and try again one to two election timeouts later. A pre-vote over a new
// connection and a vote on a busy disk were seen to take more than a tenth of a second together.
const staggerDivisor = 4

// superviseLeaderTimeout triggers an election soon after the leader has stopped sending. It runs
// until the controller closes.
func (c *Controller) superviseLeaderTimeout() {
	c.lookForLeaderAfterRestart()
	timeout := c.cfg.Tuning.HeartbeatTimeout
	for {
		// without a leader, or as the leader, it takes at least this long until one can be missed
		again := timeout
		if r := c.raft(); r != nil && hasLeader(r) {
			if left := c.leaderTimeout() + timeoutNudge - time.Since(r.LastContact()); left > 0 {
				again = left
			} else {
				c.checkLeaderTimeout(r)
			}
		}
		select {
		case <-time.After(again):
		case <-c.closed:
			return
		}
	}
}

// lookForLeaderAfterRestart shortens the wait for an election after all replicas were down. Raft
// alone waits for one to two heartbeat timeouts. If the others have a leader, they refuse the
// pre-vote. It returns after one heartbeat timeout at the latest.
func (c *Controller) lookForLeaderAfterRestart() {
	r := c.raft()
	if r == nil || r.CurrentTerm() <= 1 { // a new shard: see LeadFirst
		return
	}
	// In each shard another replica is the first, so that one node does not lead them all.
	all := slices.Sorted(slices.Values(voters(c.servers())))
	rank := slices.Index(all, c.cfg.ID)
	if rank < 0 {
		return
	}
	rank = (rank + int(c.cfg.Shard)) % len(all)
	timeout, pause := c.cfg.Tuning.HeartbeatTimeout, c.tick()/20
	ctx, cancel := context.WithTimeout(c.ctx, timeout)
	defer cancel()
	for wait := pause + time.Duration(rank)*timeout/staggerDivisor; ; wait = pause {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return
		}
		if !r.LastContact().IsZero() || r.State() != raft.Follower {
			return
		}
		if c.majorityIsUp(ctx) {
			c.checkLeaderTimeout(r)
			return
		}
	}
}

// leaderTimeout is how long this replica waits for its leader: longer than the voters before it.
func (c *Controller) leaderTimeout() time.Duration {
	rank := slices.Index(slices.Sorted(slices.Values(voters(c.servers()))), c.cfg.ID)
	timeout := c.cfg.Tuning.HeartbeatTimeout
	return timeout + time.Duration(max(rank, 0))*timeout/staggerDivisor
}

func hasLeader(r *raft.Raft) bool {
	leader, _ := r.LeaderWithID()
	return leader != "" && r.State() == raft.Follower
}

// checkLeaderTimeout makes raft check now whether its leader is silent.
func (c *Controller) checkLeaderTimeout(r *raft.Raft) {
	timeout := c.cfg.Tuning.HeartbeatTimeout
	for _, t := range []time.Duration{timeout, timeout + timeoutNudge} {
		c.reload(r, "look for the leader", func(config *raft.ReloadableConfig) { config.HeartbeatTimeout = t })
	}
}

// reload changes the part of raft's configuration that can be changed while it runs.
func (c *Controller) reload(r *raft.Raft, what string, change func(*raft.ReloadableConfig)) {
	c.reloading.Lock()
	defer c.reloading.Unlock()
	config := r.ReloadableConfig()
	change(&config)
	if err := r.ReloadConfig(config); err != nil {
		c.log.Warn("raft's configuration not changed", "to", what, "error", err)
	}
}
