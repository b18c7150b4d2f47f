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

// Config describes one node. Its fields correspond to the flags of `kvorum serve`. A limit or
// duration that is zero gets the default below.
type Config struct {
	Cluster      string
	Node         string
	ShardCount   uint32
	SlotFunction store.SlotFunction
	Replicas     uint32 // voters of each shard: 1, 3, 5 or 7; 0 means 3
	// Join lists the peer addresses of the cluster's first nodes, in the same order on all of them.
	// If it is empty, the node creates a cluster of its own. ShardCount, SlotFunction, Replicas and
	// IdempotencyBytes apply only when this node creates a cluster.
	Join         []string
	Zone         string // nodes of one zone may fail together
	NonVoting    bool   // the node has only read replicas; needs Join
	Listen       string // API address, host:port
	PeerListen   string // peer address, host:port
	AdvertiseAPI string // API address as clients reach it; default: the listener's
	// AdvertisePeer is the peer address as other nodes reach it. The default is this node's address
	// in Join, or else the listener's address.
	AdvertisePeer string
	// Addresses holds the current addresses of nodes, by name, and overrides the addresses that the
	// cluster has stored. Dev needs this because it restarts a whole cluster on new ports, and the
	// nodes could not otherwise find each other to correct the stored addresses.
	Addresses map[string]wire.Member
	DataDir   string // has a directory for each replica
	// ReplaceAfter is how long a node may be unreachable before its replicas are created again
	// on others.
	ReplaceAfter time.Duration
	Splits       SplitLimits // limits for automatic splits; used while this node leads shard 0
	// AllowedHosts lists additional host names under which clients may reach the node. See
	// httpapi.Config.
	AllowedHosts []string

	MaxValueBytes int64
	MemoryQuota   uint64 // bytes of memory for data; 0 means the value from PlanMemory
	// IdempotencyBytes is the memory for write ids and idempotency keys, in addition to
	// MemoryQuota. It is fixed when the cluster is created. 0 means the value from PlanMemory.
	IdempotencyBytes uint64
	RequestTimeout   time.Duration
	MaxRequests      int64          // maximum number of API requests in flight
	MaxRequestBytes  int64          // size of Budget; 0 means the value from PlanMemory
	Budget           *budget.Budget // limits the memory that this process holds for clients; nil creates a new budget
	DrainTime        time.Duration  // how long a stopping node keeps serving while it reports that it is not ready

	// Connections limits the client connections to this process. If it is nil, the limit is derived
	// from the limit on open files and from Budget.
	Connections *httpserver.ConnectionLimiter

	Timing  Timing            // zero fields get their values from DefaultTiming
	Tuning  controller.Tuning // the zero value means DefaultTuning; to change a field, start from DefaultTuning
	Logger  *slog.Logger
	Metrics []prometheus.Collector // metrics of the process, exported together with the node's own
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
	// DefaultDrainTime exceeds a second because load balancers need that long to notice that a node
	// is not ready.
	DefaultDrainTime = 1500 * time.Millisecond
	// DefaultReplaceAfter is long enough for a machine to reboot.
	DefaultReplaceAfter = 5 * time.Minute
	// DefaultSplitLoad is in operations per second. Below this load no leader is short of CPU time.
	DefaultSplitLoad  = 5000
	DefaultSplitAfter = 5 * time.Minute
)

// valuesInJournal is how many of the largest values fit into a journal of the default size. An
// entry above an eighth of the journal goes straight to raft.db (rule J6 in
// replica/internal/journal/README.md). bbolt then writes up to four neighbouring entries again, and
// Raft answers no heartbeat meanwhile.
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

// check validates the configuration and returns all problems at once. It also checks the settings
// of replicas, because replicas are opened later, when the caller may no longer be waiting for
// errors.
func (c Config) check() error {
	errs := []error{
		required("--cluster", c.Cluster), required("--name", c.Node), c.checkAddresses(), c.checkStorage(),
		c.Timing.withDefaults().Validate(),
	}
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

// checkAddresses checks only the syntax of names and addresses. Whether an address is reachable
// shows only later, and can change.
func (c Config) checkAddresses() error {
	errs := []error{
		checkName("--cluster", c.Cluster),
		checkName("--name", c.Node),
		checkName("--zone", c.Zone),
		checkAddress("--listen", c.Listen),
		checkAddress("--peer-listen", c.PeerListen),
		checkAddressList("--join", c.Join),
	}
	if kv.NodeOf(c.Node) != c.Node {
		errs = append(errs,
			fmt.Errorf("--name: %q contains ~, which the ids of replicas use: choose a name without it", c.Node))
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
		return fmt.Errorf("--max-value-bytes may be at most %d MiB: store larger values in parts",
			wire.HighestMaxValueBytes>>20)
	}
	return nil
}

// The command-line flags need these types. The aliases save package main from importing the
// packages that define them.
type (
	Tuning       = controller.Tuning
	SlotFunction = store.SlotFunction
	SplitLimits  = manager.SplitLimits
)

// ParseSlotFunction reads the flag --slot-function: last-byte or hash.
func ParseSlotFunction(name string) (SlotFunction, error) { return store.ParseSlotFunction(name) }

// DefaultTuning is what the flags default to.
func DefaultTuning() Tuning { return controller.DefaultTuning() }

// TemporaryTuning returns the tuning for a node with short-lived data. It uses small files, so the
// node starts quickly.
func TemporaryTuning() Tuning {
	tuning := DefaultTuning()
	tuning.DiskStallTimeout = time.Minute // on a busy machine, a slow disk must not cause unknown outcomes
	tuning.DiskReserveBytes, tuning.JournalBytes = 64<<10, 1<<20
	return tuning
}
