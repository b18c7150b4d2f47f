package controller

import (
	"errors"
	"fmt"
	"log/slog"
	"sort"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/network"
	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/replica/raftguard"
	"github.com/kvorum/kvorum/replica/raftstore"
	"github.com/kvorum/kvorum/store"
)

// Config describes one replica. These fields are optional: ClusterID, ID, FirstSettings, Joins,
// Locate, Disks, SplitSnapshot, SplitAt, SplitsChanged, Logger, Registerer, MemoryQuota,
// MemoryElsewhere, Replicas, Activity, Security and Dial. All others are required.
type Config struct {
	Cluster   string
	ClusterID string // see peer.Identity
	Shard     wire.Shard
	Node      string
	// ID is the replica's id in Raft (see kv.NewReplicaID). The default is Node.
	ID           string
	ShardCount   uint32
	SlotFunction store.SlotFunction
	// IdempotencyBytes limits the memory for the results of writes that may be repeated. Write ids
	// and idempotency keys get half of it each. Only the value in the shard's first Init command
	// has an effect.
	IdempotencyBytes uint64
	MaxValueBytes    int64         // added to the size limit for Raft messages from other members
	Members          []wire.Member // initial members of this shard, this node included
	// FirstSettings, if not nil, are the initial cluster settings in the slot table of a new shard
	// 0.
	FirstSettings *store.SettingsChange
	// Joins is true if the shard already exists and its leader will add this replica. Members then
	// lists the shard's current members.
	Joins bool
	// Locate, if not nil, returns the current addresses of a node.
	Locate func(node string) (wire.Member, bool)
	// Disks maps node names to disk ids, for this node and for the nodes of the shard's initial
	// replicas. All members must know these ids before the first election, so that they can refuse
	// a member that comes back with a different disk (guard G11, wiped disk).
	Disks map[string]string
	// SplitSnapshot is the initial state of a shard that was created by a split. It is required
	// until the replica has a snapshot of its own, and is nil otherwise.
	SplitSnapshot *store.SplitSnapshot
	// SplitAt is when the parent shard handed over the keys in SplitSnapshot, as far as this node
	// knows.
	SplitAt time.Time
	// SplitsChanged, unless nil, is called when the shard has handed over buckets or released a
	// split snapshot: see store.View.SplitSnapshots. It must not block.
	SplitsChanged func()
	DataDir       string
	Disk          *raftstore.Disk    // the disk that holds DataDir, shared by all replicas of the node
	Journal       *raftstore.Journal // shared by all replicas of the node
	// MemoryQuota is the limit for MemoryUsed in bytes, above which puts fail with
	// wire.CodeMemoryQuota. 0 means no limit.
	MemoryQuota uint64
	// MemoryElsewhere returns how much of MemoryQuota the other replicas of the node use. It may be
	// nil if there are no other replicas.
	MemoryElsewhere func() uint64
	// Replicas returns how many replicas the node has open; they divide the log cache's memory
	// among them. It may be nil if this is the only replica.
	Replicas func() int
	// Activity is shared by all replicas of the node. It may be nil if this is the only replica.
	Activity   *Activity
	Tuning     Tuning
	Security   *peer.Security // secures the connections to other nodes
	Dial       peer.DialFunc  // opens connections to other nodes; the default is network.Dial
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

func (cfg *Config) validate() error {
	var errs []error
	if cfg.Cluster == "" || cfg.Node == "" || cfg.DataDir == "" || cfg.Disk == nil || cfg.Journal == nil {
		errs = append(errs, errors.New("cluster, node, data and disk must be given"))
	}
	if cfg.ShardCount < 1 || cfg.ShardCount > store.MaxShards {
		errs = append(errs, fmt.Errorf("shard-count %d is not between 1 and %d", cfg.ShardCount, store.MaxShards))
	}
	if _, err := store.ParseSlotFunction(cfg.SlotFunction.String()); err != nil {
		errs = append(errs, err)
	}
	seen := map[string]bool{}
	for _, m := range cfg.Members {
		if seen[m.ID] {
			errs = append(errs, fmt.Errorf("member %q is named twice", m.ID))
		}
		seen[m.ID] = true
	}
	if !seen[cfg.ID] && !cfg.Joins {
		errs = append(errs, fmt.Errorf("members must name this node, %q", cfg.Node))
	}
	return errors.Join(append(errs, cfg.Tuning.Validate())...)
}

// withDefaults fills in the optional fields, and sorts a copy of the members.
func (cfg Config) withDefaults() Config {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Dial == nil {
		cfg.Dial = network.Dial
	}
	if cfg.MemoryQuota == 0 {
		cfg.MemoryQuota = 1 << 62
	}
	if cfg.Activity == nil {
		cfg.Activity = new(Activity)
	}
	if cfg.Replicas == nil {
		cfg.Replicas = func() int { return 1 }
	}
	if cfg.MemoryElsewhere == nil {
		cfg.MemoryElsewhere = func() uint64 { return 0 }
	}
	cfg.Tuning = cfg.Tuning.WithMemory(1 << 30)
	cfg.Members = append([]wire.Member(nil), cfg.Members...)
	sort.Slice(cfg.Members, func(i, j int) bool { return cfg.Members[i].ID < cfg.Members[j].ID })
	return cfg
}

// pollInterval is how often the background loops check for changes that raft does not announce.
func (cfg *Config) pollInterval() time.Duration {
	return min(max(cfg.Tuning.HeartbeatTimeout/5, 10*time.Millisecond), 200*time.Millisecond)
}

// notStartedDetail says why there is no Raft instance yet.
func (cfg *Config) notStartedDetail() string {
	return "node " + cfg.Node + " is starting: try again"
}

// logCacheBytes is this replica's part of the log cache of its node.
func (cfg *Config) logCacheBytes() uint64 {
	return cfg.Tuning.LogCacheBytes / uint64(max(cfg.Replicas(), 1))
}

// spareMessageBytes is how much larger than one full log entry a Raft message may be. The margin is
// needed because a transaction can take 4 MiB, and because the sender may be configured with higher
// limits than this node.
const spareMessageBytes = 16 << 20

func (c *Controller) newRaftConfig() raftguard.Config {
	t := c.cfg.Tuning
	config := raft.DefaultConfig()
	config.LocalID = raft.ServerID(c.cfg.ID)
	config.HeartbeatTimeout = t.HeartbeatTimeout + timeoutNudge
	config.ElectionTimeout = t.ElectionTimeout + timeoutNudge
	config.LeaderLeaseTimeout = t.LeaderLeaseTimeout
	config.CommitTimeout = t.CommitTimeout
	config.MaxAppendEntries = t.MaxAppendEntries
	config.BatchApplyCh = true
	config.SnapshotInterval = t.SnapshotInterval
	config.SnapshotThreshold = t.SnapshotThreshold
	config.TrailingLogs = t.TrailingLogs
	return raftguard.Config{
		Raft:              *config,
		FSM:               c.fsm,
		Members:           initialServers(c.cfg.Members),
		Joins:             c.cfg.Joins,
		HasFirstState:     c.fromSplit,
		DataDir:           c.cfg.DataDir,
		Stores:            c.stores,
		Log:               timedLog{c.stores.Log, &c.fsm.stopwatch},
		Disk:              c.disk,
		DiskStallTimeout:  t.DiskStallTimeout,
		Dial:              c.dialer.dialRaft,
		Refuse:            c.slowLeader.refuse,
		RPCTimeout:        t.RPCTimeout,
		RetryWindow:       t.HeartbeatTimeout / staggerDivisor,
		MessagesInFlight:  c.queue.meter.messagesInFlight,
		LogBytesForCopies: c.diskUse.logBytesForCopies,
		MaxMessageBytes:   spareMessageBytes + int64(t.BatchBytes) + c.cfg.MaxValueBytes,
		Fail:              c.life.fail,
		Logger:            c.log,
		LateSnapshots:     c.metrics.lateSnapshots,
		Repairs:           c.metrics.repairs,
	}
}
