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
	// leadFirstTime is how long LeadFirst keeps trying before it leaves the election to raft's own
	// timeouts.
	leadFirstTime  = 10 * time.Second
	leadFirstPause = 10 * time.Millisecond // the pause between two checks of whether a majority is up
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
			e.callFirstElection(ctx, instance)
		}
		await.Sleep(ctx, leadFirstPause)
	}
}

// callFirstElection starts the election for the second term, and then waits until there is a
// leader, for at most one election timeout.
func (e *elections) callFirstElection(ctx context.Context, instance *raftguard.Instance) {
	if !instance.StartElection(ctx, 1, "", func() bool { return true }) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, e.cfg.Tuning.ElectionTimeout)
	defer cancel()
	e.role.awaitLeader(ctx, "")
}

// Raft checks for a silent leader only when a timer fires, and sets that timer to a random duration
// between one and two heartbeat timeouts. The functions below trigger that check at other times.
// Raft still decides by its own clock, and begins with a pre-vote, which replicas that have a
// leader refuse.

// timeoutNudge is added to the heartbeat timeout in raft's configuration, so that
// checkLeaderTimeout can briefly lower the timeout, which triggers raft's check. Without this
// margin the lowered timeout could be shorter than the leader lease, and raft would reject it.
const timeoutNudge = time.Nanosecond

// staggerDivisor spreads out the replicas' elections: each replica waits
// HeartbeatTimeout/staggerDivisor longer than the previous one. Two replicas that became candidates
// at the same moment would grant each other's pre-vote but refuse each other's vote, and would
// retry only one to two election timeouts later. The step must be long enough for a pre-vote over a
// new connection plus a vote on a busy disk, which we have seen take more than 100 ms.
const staggerDivisor = 4

// lookForLeaderAfterRestart starts an election early after all replicas were down. Raft alone would
// wait for one to two heartbeat timeouts. If the other replicas do have a leader, no harm is done,
// because they refuse the pre-vote. The function returns within one heartbeat timeout.
func (e *elections) lookForLeaderAfterRestart() {
	r := e.guard.Raft()
	if r == nil || r.CurrentTerm() <= 1 { // a new shard: see LeadFirst
		return
	}
	// Rotate the order by the shard number, so that one node does not become the leader of every
	// shard.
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

// leaderTimeout returns after how long a silence this replica lets raft look for a new leader (rule
// F6). The time grows with the replica's position among the sorted voters: see staggerDivisor.
func (e *elections) leaderTimeout() time.Duration {
	rank := slices.Index(slices.Sorted(slices.Values(raftguard.Voters(e.role.servers()))), e.cfg.ID)
	timeout := e.cfg.Tuning.HeartbeatTimeout
	return timeout + timeoutNudge + time.Duration(rank+1)*timeout/staggerDivisor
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
