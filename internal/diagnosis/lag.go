package diagnosis

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
)

const (
	// reportedLag is the lag from which on a follower is a finding, as in the alert FollowerLags.
	reportedLag = 10 * time.Second
	// reportedCopies is the number of snapshots for one follower from which on they are a finding,
	// as in the alert CopyStartsAgain. A second snapshot is normal after a restart.
	reportedCopies = 3
	// reportedCommitWait is the wait for a commit from which on a shard counts as failed, as in the
	// alert WritesWaitForCommit.
	reportedCommitWait = 5 * time.Second
)

// mostLag is how far a follower may be behind and still count as up to date. If the shard needed
// the follower for its majority, writes would wait that long.
const mostLag = 2 * time.Second

// Lags reports whether a follower is too far behind to stand in for another voter. LagSeconds alone
// is too low after an election, and while a snapshot is in the buffers of a slow link.
func Lags(f wire.Follower) bool { return f.CatchingUp || f.LagSeconds > mostLag.Seconds() }

// DescribeLag completes a sentence whose subject is the follower.
func DescribeLag(f wire.Follower) string {
	return fmt.Sprintf("lacks %s, which need about %.0f s", mebibytes(float64(f.LagBytes)), math.Ceil(f.LagSeconds))
}

func mebibytes(bytes float64) string { return fmt.Sprintf("%.1fMiB", bytes/(1<<20)) }

// leaderOf returns the status of a shard's leader, or the zero value if the shard has no leader.
func leaderOf(shard wire.ShardStatus) wire.NodeStatus {
	for _, replica := range shard.Replicas {
		if replica.Status != nil && replica.ID == shard.Leader {
			return *replica.Status
		}
	}
	return wire.NodeStatus{}
}

// LagOf returns how long the slowest of a shard's answering voters needs to catch up.
func LagOf(shard wire.ShardStatus) (most time.Duration) {
	for _, voter := range votersOf(shard, answers) {
		follower, _ := leaderOf(shard).Follower(voter.Status.ReplicaID)
		most = max(most, time.Duration(follower.LagSeconds*float64(time.Second)))
	}
	return most
}

// keepsUp reports whether a voter answers, and its leader does not report that it lags.
func keepsUp(shard wire.ShardStatus, voter wire.ReplicaStatus) bool {
	if !answers(voter) {
		return false
	}
	follower, _ := leaderOf(shard).Follower(voter.Status.ReplicaID)
	return !Lags(follower)
}

// ofReplication reports shards that commit nothing, and followers that do not keep up. It leaves
// out followers on nodes that do not answer, which are a finding of their own.
func ofReplication(status wire.ClusterStatus, nodes []*Node) (all []Finding) {
	for _, shard := range status.Shards {
		leader := leaderOf(shard)
		leader.Followers = slices.DeleteFunc(slices.Clone(leader.Followers), func(f wire.Follower) bool {
			return slices.ContainsFunc(nodes, func(n *Node) bool {
				return n.Name == kv.NodeOf(f.ID) && n.Ready == Unreachable
			})
		})
		all = append(all, OfLeader(leader)...)
	}
	return all
}

// OfLeader returns the findings that follow from the status of one leader alone.
func OfLeader(leader wire.NodeStatus) (all []Finding) {
	if leader.CommitWaitSeconds >= reportedCommitWait.Seconds() {
		all = append(all, Finding{
			ID:       fmt.Sprint("commit-wait/", leader.Shard),
			Severity: Failure,
			Text: fmt.Sprintf("writes to shard %d wait for a majority of its replicas: check their disks and their "+
				"links to node %s; over a slow link, write smaller values", leader.Shard, leader.Node),
			Seconds: leader.CommitWaitSeconds,
		})
	}
	for _, f := range leader.Followers {
		if text := troubleOf(leader, f); text != "" {
			node := kv.NodeOf(f.ID)
			all = append(all, Finding{
				ID:       fmt.Sprintf("lag/%d/%s", leader.Shard, node),
				Severity: Warning,
				Text:     fmt.Sprintf("the replica of shard %d on node %s %s", leader.Shard, node, text),
			})
		}
	}
	return all
}

// troubleOf completes a sentence whose subject is the follower. It returns "" if the follower needs
// no attention. A new replica is expected to lag, as long as it gains on its leader.
func troubleOf(leader wire.NodeStatus, f wire.Follower) string {
	advice := "check its disk and its link to node " + leader.Node
	isFarBehind := f.LagSeconds >= reportedLag.Seconds()
	switch {
	case isFarBehind && f.WriteRate > 0 && f.ReceiveRate == 0:
		return "has acknowledged nothing for at least 10 s: " + advice
	case isFarBehind && f.WriteRate > f.ReceiveRate:
		return fmt.Sprintf("cannot catch up, because it receives %.0fKiB/s while clients write %.0fKiB/s: "+
			"write less, or %s", f.ReceiveRate/(1<<10), f.WriteRate/(1<<10), advice)
	case f.Copies >= reportedCopies:
		return fmt.Sprintf("has been sent %d snapshots without catching up: %s", f.Copies, advice)
	case isFarBehind && slices.Contains(leader.Configuration.Voters, f.ID):
		return DescribeLag(f) + ": stop no other replica of the shard until then; if the lag stays, " + advice
	}
	return ""
}
