package node

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/httpserver"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/manager"
	"github.com/kvorum/kvorum/internal/network"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/store"
)

// Config describes one node: the flags of `kvorum serve`. Zero values of limits and times mean the
// defaults below.
type Config struct {
	Cluster      string
	Node         string
	ShardCount   uint32
	SlotFunction store.SlotFunction
	Replicas     uint32 // voters of each shard: 1, 3, 5 or 7; 0: 3
	// Join has the peer addresses of the cluster's first nodes, in the same order for all of them;
	// empty: a cluster of one node. ShardCount, SlotFunction, Replicas and IdempotencyBytes are for
	// a cluster that this node creates.
	Join         []string
	Zone         string // nodes of one zone may fail together
	NonVoting    bool   // the node has only read replicas; needs Join
	Listen       string // API address, host:port
	PeerListen   string // peer address, host:port
	AdvertiseAPI string // API address as clients reach it; default: the listener's
	// AdvertisePeer is the peer address as other nodes reach it. Default: that in Join, or the
	// listener's.
	AdvertisePeer string
	// Addresses are the present ones of nodes, by name. They count more than what the cluster has
	// stored, which a cluster that starts on other ports could not correct: see Dev.
	Addresses map[string]wire.Member
	DataDir   string // has a directory for each replica
	// ReplaceAfter is how long a node may be unreachable before its replicas are created again
	// on others.
	ReplaceAfter time.Duration
	Splits       SplitLimits // which shards the node splits by itself while it leads shard 0
	// names of the operator's under which clients may reach the node; see httpapi.Config
	AllowedHosts []string

	MaxValueBytes int64
	MemoryQuota   uint64 // for data, in bytes; 0: by PlanMemory
	// for idempotency keys, beside MemoryQuota; counts when the shard is created; 0: by PlanMemory
	IdempotencyBytes uint64
	RequestTimeout   time.Duration
	MaxRequests      int64          // in flight on the API
	MaxRequestBytes  int64          // size of Budget; 0: by PlanMemory
	Budget           *budget.Budget // of all that clients make this process hold; nil: a new one
	DrainTime        time.Duration  // not ready, but still serving, before a graceful stop goes on

	// bounds the connections of clients to this process; nil: as many as it has files for
	Connections *httpserver.ConnectionLimiter

	Timing  Timing            // zero fields: those of DefaultTiming
	Tuning  controller.Tuning // zero: DefaultTuning; to change a field, begin with that
	Logger  *slog.Logger
	Metrics []prometheus.Collector // of the process, shown beside the node's own
	Version string

	Security Security

	Network Network // default: sockets
}

// MaxShards is how many shards a cluster can have.
const MaxShards = store.MaxShards

// Defaults of Config.
const (
	DefaultRequestTimeout = 10 * time.Second
	DefaultMaxRequests    = 8192
	// load balancers need more than a second to see that a node is not ready
	DefaultDrainTime = 1500 * time.Millisecond
	// long enough for a machine to start again
	DefaultReplaceAfter = 5 * time.Minute
	// operations a second; below it no leader is short of CPU time
	DefaultSplitLoad  = 5000
	DefaultSplitAfter = 5 * time.Minute
)

// valuesInJournal is how many of the largest values fit into a journal of the default size. An
// entry above an eighth of the journal goes straight to raft.db (rule J6). bbolt then writes up to
// four neighbouring entries again, and Raft answers no heartbeat meanwhile.
const valuesInJournal = 16

func (c Config) withDefaults() Config {
	if c.MaxValueBytes <= 0 {
		c.MaxValueBytes = wire.MaxValueBytes
	}
	if c.RequestTimeout <= 0 {
		c.RequestTimeout = DefaultRequestTimeout
	}
	if c.MaxRequests <= 0 {
		c.MaxRequests = DefaultMaxRequests
	}
	if c.Budget == nil {
		c.Budget = newBudget(c.MaxRequestBytes)
	}
	if c.DrainTime <= 0 {
		c.DrainTime = DefaultDrainTime
	}
	if c.ReplaceAfter <= 0 {
		c.ReplaceAfter = DefaultReplaceAfter
	}
	c.Splits.Load, c.Splits.After = cmp.Or(c.Splits.Load, DefaultSplitLoad), cmp.Or(c.Splits.After, DefaultSplitAfter)
	c.Timing = c.Timing.withDefaults()
	if c.SlotFunction == 0 {
		c.SlotFunction = store.LastByte
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	c.Network = orSockets(c.Network)
	c = c.withMemory(PlanMemory(AvailableMemory()), 1)
	if c.Connections == nil {
		c.Connections = newConnectionLimiter(network.OpenFiles(), 1, c.Budget, c.Logger)
	}
	if c.Tuning.JournalBytes == controller.DefaultTuning().JournalBytes {
		c.Tuning.JournalBytes = max(c.Tuning.JournalBytes, valuesInJournal*uint64(c.MaxValueBytes))
	}
	return c
}

// check returns all that is missing or wrong. Replicas are opened later, when nobody may be waiting
// for their errors.
func (c Config) check() error {
	errs := []error{required("--cluster", c.Cluster), required("--name", c.Node), c.checkAddresses(), c.checkStorage(), c.Timing.withDefaults().Validate()}
	if c.ShardCount < 1 || c.ShardCount > MaxShards {
		errs = append(errs, fmt.Errorf("--shards is %d: give 1 to %d", c.ShardCount, MaxShards))
	}
	if c.NonVoting && len(c.Join) == 0 {
		errs = append(errs, errors.New("a node with --non-voting cannot be a cluster of its own: give --join"))
	}
	if err := wire.CheckReplicas(c.Replicas); err != nil && c.Replicas != 0 {
		errs = append(errs, fmt.Errorf("--replicas: %w", err))
	}
	return errors.Join(errs...)
}

// checkStorage checks the operating system, DataDir, SlotFunction and Tuning.
func (c Config) checkStorage() error {
	errs := []error{checkSystem(runtime.GOOS), required("--data", c.DataDir)}
	if _, err := ParseSlotFunction(c.SlotFunction.String()); err != nil && c.SlotFunction != 0 {
		errs = append(errs, err)
	}
	if err := cmp.Or(c.Tuning, DefaultTuning()).Validate(); err != nil {
		errs = append(errs, fmt.Errorf("leave Tuning out, or begin with DefaultTuning: %w", err))
	}
	return errors.Join(errs...)
}

// checkSystem refuses a GOOS on which a node can neither sync nor lock its data directory.
func checkSystem(goos string) error {
	if goos == "windows" {
		return errors.New("a node cannot store its data safely on Windows: run it in WSL 2 or in a Linux container")
	}
	return nil
}

func required(what, value string) error {
	if value == "" {
		return fmt.Errorf("%s is empty: give a value", what)
	}
	return nil
}

// checkAddresses checks only the form of names and addresses. Whether anybody is there shows later,
// and may change.
func (c Config) checkAddresses() error {
	errs := []error{checkName("--cluster", c.Cluster), checkName("--name", c.Node), checkName("--zone", c.Zone), checkAddress("--listen", c.Listen), checkAddress("--peer-listen", c.PeerListen), checkAddressList("--join", c.Join)}
	if kv.NodeOf(c.Node) != c.Node {
		errs = append(errs, fmt.Errorf("--name: %q contains ~, which the ids of replicas use: choose a name without it", c.Node))
	}
	if c.AdvertiseAPI != "" {
		errs = append(errs, checkAddress("--advertise-api", c.AdvertiseAPI))
	}
	if c.AdvertisePeer != "" {
		errs = append(errs, checkAddress("--advertise-peer", c.AdvertisePeer))
	}
	return errors.Join(append(errs, checkHosts(c.AllowedHosts))...)
}

// checkMaxValueBytes refuses a limit above what listings, watches and backups can carry.
func checkMaxValueBytes(limit int64) error {
	if limit > wire.HighestMaxValueBytes {
		return fmt.Errorf("--max-value-bytes may be at most %d MiB: store larger values in parts", wire.HighestMaxValueBytes>>20)
	}
	return nil
}

// The flags of the program need these types. So package main need not import the packages that they
// come from.
type (
	Tuning       = controller.Tuning
	SlotFunction = store.SlotFunction
	SplitLimits  = manager.SplitLimits
)

// ParseSlotFunction reads the flag --slot-function: last-byte or hash.
func ParseSlotFunction(name string) (SlotFunction, error) { return store.ParseSlotFunction(name) }

// DefaultTuning is what the flags default to.
func DefaultTuning() Tuning { return controller.DefaultTuning() }

// TemporaryTuning is for a node whose data is soon thrown away: it starts fast, with small files.
func TemporaryTuning() Tuning {
	tuning := DefaultTuning()
	tuning.DiskStallTimeout = time.Minute // a busy machine must not make outcomes unknown
	tuning.DiskReserveBytes, tuning.JournalBytes = 64<<10, 1<<20
	return tuning
}
