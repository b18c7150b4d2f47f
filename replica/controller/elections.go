package controller

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/replica/raftguard"
)

// elections starts elections earlier than raft's own timers would.
type elections struct {
	*env
	role  *role
	peers *controlPeers
}

const (
	// how long LeadFirst tries: then raft's own timeouts decide
	leadFirstTime  = 10 * time.Second
	leadFirstPause = 10 * time.Millisecond // between two looks at who is up
)

func (e *elections) leadFirst() {
	ctx, cancel := context.WithTimeout(e.ctx, leadFirstTime)
	defer cancel()
	for e.role.leader() == "" && ctx.Err() == nil {
		instance := e.guard.Instance()
		if instance != nil && instance.Raft().CurrentTerm() > 1 {
			return // there was an election already
		}
		if instance != nil && e.peers.majorityIsUp(ctx) {
			e.call(ctx, instance)
		}
		await.Sleep(ctx, leadFirstPause)
	}
}

// call gives raft the message by which a leader tells a follower to take over. It waits
// until somebody leads, or for a short time.
func (e *elections) call(ctx context.Context, instance *raftguard.Instance) {
	if instance.Raft().State() != raft.Follower || !instance.Deliver(ctx, &raft.TimeoutNowRequest{RPCHeader: raftguard.Header(e.cfg.ID)}) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, e.cfg.Tuning.ElectionTimeout)
	defer cancel()
	e.role.awaitLeader(ctx, "")
}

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

// leaderTimeoutLoop triggers an election soon after the leader has stopped sending. It runs
// until the controller closes.
func (e *elections) leaderTimeoutLoop() {
	e.lookForLeaderAfterRestart()
	timeout := e.cfg.Tuning.HeartbeatTimeout
	for {
		// without a leader, or as the leader, it takes at least this long until one can be missed
		again := timeout
		if r := e.guard.Raft(); r != nil && hasLeader(r) {
			if left := e.leaderTimeout() + timeoutNudge - time.Since(r.LastContact()); left > 0 {
				again = left
			} else {
				e.checkLeaderTimeout(r)
			}
		}
		if !await.Sleep(e.ctx, again) {
			return
		}
	}
}

// lookForLeaderAfterRestart shortens the wait for an election after all replicas were down. Raft
// alone waits for one to two heartbeat timeouts. If the others have a leader, they refuse the
// pre-vote. It returns after one heartbeat timeout at the latest.
func (e *elections) lookForLeaderAfterRestart() {
	r := e.guard.Raft()
	if r == nil || r.CurrentTerm() <= 1 { // a new shard: see LeadFirst
		return
	}
	// In each shard another replica is the first, so that one node does not lead them all.
	all := slices.Sorted(slices.Values(raftguard.Voters(e.role.servers())))
	rank := slices.Index(all, e.cfg.ID)
	if rank < 0 {
		return
	}
	rank = (rank + int(e.cfg.Shard)) % len(all)
	timeout, pause := e.cfg.Tuning.HeartbeatTimeout, e.cfg.pollInterval()/20
	ctx, cancel := context.WithTimeout(e.ctx, timeout)
	defer cancel()
	for wait := pause + time.Duration(rank)*timeout/staggerDivisor; ; wait = pause {
		if !await.Sleep(ctx, wait) || !r.LastContact().IsZero() || r.State() != raft.Follower {
			return
		}
		if e.peers.majorityIsUp(ctx) {
			e.checkLeaderTimeout(r)
			return
		}
	}
}

// leaderTimeout is how long this replica waits for its leader: longer than the voters before it.
func (e *elections) leaderTimeout() time.Duration {
	rank := slices.Index(slices.Sorted(slices.Values(raftguard.Voters(e.role.servers()))), e.cfg.ID)
	timeout := e.cfg.Tuning.HeartbeatTimeout
	return timeout + time.Duration(max(rank, 0))*timeout/staggerDivisor
}

func hasLeader(r *raft.Raft) bool {
	leader, _ := r.LeaderWithID()
	return leader != "" && r.State() == raft.Follower
}

// checkLeaderTimeout makes raft check now whether its leader is silent.
func (e *elections) checkLeaderTimeout(r *raft.Raft) {
	timeout := e.cfg.Tuning.HeartbeatTimeout
	for _, t := range []time.Duration{timeout, timeout + timeoutNudge} {
		e.guard.Reload(r, "look for the leader", func(config *raft.ReloadableConfig) { config.HeartbeatTimeout = t })
	}
}
