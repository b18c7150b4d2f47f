package main

import (
	"errors"
	"fmt"
	"math"
	"os"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/cli"
	"github.com/kvorum/kvorum/internal/node"
)

type serveCmd struct {
	Data    string   `required:"" placeholder:"DIR" help:"Directory of this node's data."`
	Join    []string `group:"cluster" placeholder:"HOST:PORT" help:"Peer addresses of the first nodes: the same list on all of them, then run 'kvorum cluster init'. A later node names any members. Without --join the node is a cluster of its own."`
	Name    string   `group:"cluster" placeholder:"NAME" help:"Unique name of this node. Default: the host name."`
	Cluster string   `default:"kvorum" group:"cluster" placeholder:"NAME" help:"Name of the cluster, the same for all nodes (default ${default})."`

	newCluster `embed:""`

	Listen        string `default:"127.0.0.1:8080" help:"Where clients connect."`
	PeerListen    string `default:"127.0.0.1:7080" help:"Where other nodes connect."`
	AdvertiseAPI  string `name:"advertise-api" placeholder:"HOST:PORT" help:"Where clients reach this node, if not at --listen."`
	AdvertisePeer string `name:"advertise-peer" placeholder:"HOST:PORT" help:"Where nodes reach it, if not as in --join or --peer-listen."`

	Zone         string        `group:"cluster" placeholder:"NAME" help:"Failure domain, such as a rack. Replicas are spread over zones."`
	NonVoting    bool          `group:"cluster" help:"Hold only read replicas, which never vote or lead."`
	ReplaceAfter time.Duration `default:"5m" group:"cluster" help:"Replace the replicas of a node that is unreachable for this long."`

	SplitBytes byteSize      `hidden:"" placeholder:"SIZE" help:"A shard of this size is split if another node has room for a half. Default: a quarter of a node's capacity, at least 8MiB."`
	SplitLoad  int64         `default:"5000" hidden:"" help:"A shard whose leader has this many operations a second is split if another node can take half of them."`
	SplitAfter time.Duration `default:"5m" hidden:"" help:"How long --split-load must last."`

	security `embed:""`
	limits   `embed:""`
	Timing   node.Timing `embed:"" prefix:""`
	logging  `embed:"" set:"log_level=info"`
	Tuning   node.Tuning `embed:"" prefix:""`
}

// newCluster holds the flags that apply only when a cluster is created. Later they have no effect.
type newCluster struct {
	Shards       uint32 `default:"3" group:"cluster" placeholder:"N" help:"Number of shards of a new cluster (default ${default})."`
	Replicas     uint32 `default:"3" group:"cluster" placeholder:"N" help:"Voting replicas of each shard of a new cluster: 1, 3, 5 or 7 (default ${default})."`
	SlotFunction string `default:"last-byte" enum:"last-byte,hash" group:"cluster" help:"How a new cluster spreads keys over its shards: last-byte or hash."`
}

// validate returns the slot function, or what is wrong with the flags.
func (c newCluster) validate() (node.SlotFunction, error) {
	if c.Shards < 1 || c.Shards > node.MaxShards {
		return 0, cli.Usagef("--shards: %d is not between 1 and %d", c.Shards, node.MaxShards)
	}
	if err := wire.CheckReplicas(c.Replicas); err != nil {
		return 0, cli.Usagef("--replicas: %w", err)
	}
	function, err := node.ParseSlotFunction(c.SlotFunction)
	if err != nil {
		return 0, cli.Usagef("--slot-function: %w", err)
	}
	return function, nil
}

// limits bound what clients may ask and how long a stop may take.
type limits struct {
	MaxValueBytes    byteSize      `default:"1MiB" group:"limits" help:"Largest value, at most 16MiB."`
	MemoryQuota      byteSize      `group:"limits" placeholder:"SIZE" help:"Memory for data; puts get 507 beyond it. Default: a fraction of RAM."`
	IdempotencyBytes byteSize      `hidden:"" placeholder:"SIZE" help:"Memory for write ids and idempotency keys, beside --memory-quota. Chosen when the cluster is created. Default: up to 128MiB, depending on the available memory."`
	RequestTimeout   time.Duration `default:"10s" group:"timing" help:"Time for one request."`
	MaxRequests      int64         `default:"8192" group:"limits" help:"Requests in flight; more get 429."`
	MaxRequestBytes  byteSize      `hidden:"" placeholder:"SIZE" help:"Memory for requests, replies and connections of clients; more gets 429. Default: about an eighth of the memory, at most 1GiB."`
	AllowedHosts     []string      `name:"allowed-hosts" group:"limits" placeholder:"NAME" help:"Host names that clients and web pages may use; * allows any. Default: any, but on loopback only local names."`
	DrainTime        time.Duration `default:"1500ms" group:"timing" help:"How long a stopping node still serves, but is not ready."`
	ShutdownGrace    time.Duration `default:"9s" group:"timing" help:"Time for a graceful stop (SIGTERM or Ctrl-C)."`
}

// leastQuota is the smallest accepted --memory-quota. A smaller number means that the user forgot
// the unit.
const leastQuota = 256 << 10

func (l limits) validate() error {
	if l.MemoryQuota > 0 && l.MemoryQuota < leastQuota {
		return fmt.Errorf("--memory-quota %d is less than 256KiB: give a unit, as in 256MiB", uint64(l.MemoryQuota))
	}
	return nil
}

func (l limits) config() node.Config {
	return node.Config{
		MaxValueBytes:    int64(l.MaxValueBytes),
		MemoryQuota:      uint64(l.MemoryQuota),
		IdempotencyBytes: uint64(l.IdempotencyBytes),
		RequestTimeout:   l.RequestTimeout,
		MaxRequests:      l.MaxRequests,
		MaxRequestBytes:  int64(l.MaxRequestBytes),
		DrainTime:        l.DrainTime,
		AllowedHosts:     l.AllowedHosts,
	}
}

// logging chooses what is logged, on standard error.
type logging struct {
	LogLevel  string `default:"${log_level}" enum:"debug,info,warn,error,off" group:"logging" help:"debug, info, warn, error or off."`
	LogFormat string `default:"text" enum:"text,json" group:"logging" help:"text or json."`
}

func (c *serveCmd) config() (node.Config, error) {
	slotFunction, err := c.newCluster.validate()
	if err != nil {
		return node.Config{}, err
	}
	if err := errors.Join(c.limits.validate(), c.Timing.Validate(), c.Tuning.Validate()); err != nil {
		return node.Config{}, cli.UsageError{Err: err}
	}
	if c.SplitBytes > math.MaxInt64 || c.SplitLoad < 1 || c.SplitAfter < time.Second {
		return node.Config{}, cli.Usagef("--split-load must be at least 1, --split-after at least 1s, " +
			"and --split-bytes below 8EiB; for no automatic splits, run 'kvorum cluster settings --auto-split off'")
	}
	config := c.limits.config()
	config.Timing = c.Timing
	config.Splits = node.SplitLimits{Bytes: int64(c.SplitBytes), Load: c.SplitLoad, After: c.SplitAfter}
	config.Cluster, config.Node, config.ShardCount, config.SlotFunction = c.Cluster, c.Name, c.Shards, slotFunction
	config.Join, config.Replicas, config.ReplaceAfter = c.Join, c.Replicas, c.ReplaceAfter
	config.Zone, config.NonVoting = c.Zone, c.NonVoting
	config.Listen = c.Listen
	config.PeerListen = c.PeerListen
	config.AdvertiseAPI = c.AdvertiseAPI
	config.AdvertisePeer = c.AdvertisePeer
	config.DataDir, config.Tuning, config.Version = c.Data, c.Tuning, version()
	if config.Security, err = c.security.config(); err != nil {
		return node.Config{}, err
	}
	if config.Node == "" {
		if config.Node, err = os.Hostname(); err != nil {
			return node.Config{}, cli.Usagef("this machine has no name (%w): give one with --name", err)
		}
	}
	return config, nil
}

// check validates the flags without acting on them.
func (c *serveCmd) check() error {
	_, err := c.config()
	return err
}

// Run serves until a signal arrives or the node fails.
func (c *serveCmd) Run(p *program) error {
	config, err := c.config()
	if err != nil {
		return err
	}
	config.Logger, config.Metrics = p.server.logger(), p.server.metrics()
	node.TuneCollectorFor(p.ctx, config.DataDir)
	opened, err := node.Open(p.ctx, config)
	if err != nil {
		return err
	}
	config.Logger.Info("serving", "node", config.Node, "cluster", c.Cluster, "api", opened.APIAddress(),
		"peers", opened.PeerAddress(), "data", c.Data, "version", version())
	canChange(p.server.settings, "drain-time", opened.SetDrainTime)
	canChange(p.server.settings, "max-requests", opened.SetMaxRequests)
	failure := opened.Wait(p.ctx)
	if failure == nil {
		config.Logger.Info("stopping", "node", config.Node, "grace", c.ShutdownGrace)
	}
	return errors.Join(failure, p.server.close(opened.Close))
}
