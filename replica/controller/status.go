package controller

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/replica/raftguard"
	"github.com/kvorum/kvorum/replica/raftstore"
)

// ID is this replica's id in Raft.
func (c *Controller) ID() string { return c.cfg.ID }

// Node is this node's name.
func (c *Controller) Node() string { return c.cfg.Node }

// Shard is the number of the shard that this node is a replica of.
func (c *Controller) Shard() wire.Shard { return c.cfg.Shard }

// HasSnapshot reports whether this replica has a snapshot on its disk. Until then a shard that was
// made by a split depends on the split snapshot that its parent keeps.
func (c *Controller) HasSnapshot() bool { return c.stores.Snapshots.Durable() }

// HasCaughtUp reports whether the replica has caught up with the shard's committed entries at least
// once since it was opened.
func (c *Controller) HasCaughtUp() bool { return c.life.caughtUp.Load() }

// IsVoter reports whether the replica has a vote in the newest configuration of its log.
func (c *Controller) IsVoter() bool {
	return slices.Contains(raftguard.Voters(c.role.servers()), c.cfg.ID)
}

// FromSplit reports whether the replica was opened with a split snapshot, see Config.SplitSnapshot.
func (c *Controller) FromSplit() bool { return c.fromSplit }

// CheckFiles returns an error if files of the replica were deleted or replaced since it was opened.
func (c *Controller) CheckFiles() error { return c.stores.CheckInPlace() }

// NotCaughtUp is the reason that NotReady gives until the replica has caught up for the first time.
// A replica cannot catch up while its shard has no majority.
const NotCaughtUp = "has not caught up since its start"

// NotReady returns the reasons why this node should get no requests, or nil if it is ready. A
// missing leader is not such a reason, because otherwise load balancers would take all nodes out of
// service during every election.
func (c *Controller) NotReady() []string {
	var reasons []string
	if err := c.life.failed(); err != nil {
		reasons = append(reasons, "failed: "+err.Error())
	}
	switch {
	case c.guard.Instance() == nil && c.life.caughtUp.Load():
		reasons = append(reasons, "its raft instance is being replaced")
	case c.guard.Instance() == nil:
		reasons = append(reasons, c.cfg.notStartedDetail())
	case !c.life.caughtUp.Load():
		reasons = append(reasons, NotCaughtUp)
	}
	if s := c.disk.State(); s != raftstore.DiskOK {
		reasons = append(reasons, "disk "+s.String())
	}
	if c.life.draining.Load() {
		reasons = append(reasons, "draining")
	}
	return reasons
}

// Status describes this replica. The caller fills in Version and APIAddress.
func (c *Controller) Status() wire.NodeStatus {
	v := c.View()
	reasons := c.NotReady()
	s := wire.NodeStatus{
		Node:         c.cfg.Node,
		Cluster:      c.cfg.Cluster,
		Shard:        c.cfg.Shard,
		Role:         "stopped",
		AppliedIndex: v.Index(),
		Epoch:        uint64(v.Epoch()),
		Keys:         v.Keys(),
		Bytes:        v.DataBytes(),
		Quota:        c.cfg.MemoryQuota,
		Digest:       v.Digest().String(),
		Ready:        len(reasons) == 0,
		NotReady:     reasons,
		Disk:         c.disk.State().String(),
		Started:      c.started,
		Members:      c.Members(),
	}
	s.Operations, s.HandoverSeconds = c.metrics.operations.Load(), time.Duration(c.leadership.handover.Load()).Seconds()
	s.ReplicaID, s.Configuration = c.cfg.ID, wire.ShardMembers(v.Configuration())
	s.Followers, s.CommitWaitSeconds = c.followers(), c.commitWait().Seconds()
	s.SlowLinks = c.slowLeader.avoided.nodes()
	if r := c.guard.Raft(); r != nil {
		s.Role = roleName(r.State())
		s.Leader = c.Leader()
		s.Term, s.CommitIndex, s.LastLogIndex = r.CurrentTerm(), r.CommitIndex(), r.LastIndex()
		s.SnapshotIndex, _, _ = c.stores.Snapshots.Newest() // 0 if the snapshots cannot be read
	}
	return s
}

// followers says how far the other members are behind. It returns nil unless this replica leads.
func (c *Controller) followers() []wire.Follower {
	if instance := c.guard.Instance(); instance != nil {
		return instance.Followers()
	}
	return nil
}

// commitWait returns a lower bound on how long the leader's oldest uncommitted entry has waited, or
// 0 if this replica is not the leader.
func (c *Controller) commitWait() time.Duration {
	if r := c.guard.Raft(); ledTerm(r) != 0 {
		return c.slowLeader.commits.sample(r)
	}
	return 0
}

func roleName(s raft.RaftState) string {
	switch s {
	case raft.Leader:
		return "leader"
	case raft.Follower:
		return "follower"
	case raft.Candidate:
		return "candidate"
	default:
		return "stopped"
	}
}

// WatchHistoryBytes is how many bytes of changes the views keep.
func (c *Controller) WatchHistoryBytes() uint64 { return c.cfg.Tuning.WatchHistoryBytes }

// MemoryUsed returns the number of bytes that count against the memory quota: the data, a snapshot
// that is being restored, and the reservations of writes in progress. Idempotency rows and the log
// cache have limits of their own and do not count. Deleting keys does not shrink them, so if they
// could fill the quota, a user would have no way to make room for puts.
func (c *Controller) MemoryUsed() uint64 {
	return c.quota.reserved.Load() + c.quota.held()
}

// ShardID returns an id that distinguishes this shard from all others, even from a shard that was
// created with the same cluster and node names. The id is a hash of the disk ids of the initial
// members. It is "" until all of these disk ids are known.
func (c *Controller) ShardID() string {
	id := c.dialer.directory.Identity()
	disks := make([]string, 0, len(c.cfg.Members))
	for _, m := range c.cfg.Members {
		disk := id.Peers[m.ID]
		if m.ID == c.cfg.Node {
			disk = id.Disk
		}
		if disk == "" {
			return ""
		}
		disks = append(disks, m.ID+"="+disk)
	}
	slices.Sort(disks)
	sum := sha256.Sum256([]byte(strings.Join(disks, ",")))
	return hex.EncodeToString(sum[:8])
}
