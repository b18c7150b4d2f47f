package manager

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
)

// Config describes a Manager. Only Host is optional.
type Config struct {
	Directory Directory
	Shards    Shards
	Leaders   Leaders

	Host Host   // nil in a standalone router
	Node string // the name of this node or router
	// NotReady returns the reasons why this server is not ready, other than the state of its
	// replicas.
	NotReady func() []string
	History  func() []kv.Sample   // returns this server's recent metric samples
	Symptoms func() wire.Symptoms // returns what this server has observed of its own work
	// NoteBackup tells this server when another server has completed a backup.
	NoteBackup func(time.Time)

	RequestTimeout time.Duration // time limit for one change to the cluster
	LeaderWait     time.Duration // how long a request may wait for an election
	ReplaceAfter   time.Duration // how long a node may be unreachable before it loses its replicas
	Splits         SplitLimits   // unused in a standalone router
	Logger         *slog.Logger
}

// Directory holds the slot table and looks up nodes and replicas. See shardrouter.Directory.
type Directory interface {
	Routing() *kv.Routing
	Changed() <-chan struct{}
	Await(ctx context.Context, has func(*kv.Routing) bool) bool

	Node(wire.Node) kv.Node
	NodeAt(name, address string) kv.Node
	Member(name string) (wire.Member, bool)
	Self() *wire.Node
	SetSelf(wire.Node)

	Targets(shard wire.Shard) []kv.Target
	TargetFor(shard wire.Shard, member wire.Member) kv.Target
	Local(shard wire.Shard) (kv.Target, bool)
	Locals() []kv.Target
	LearnMembers(wire.NodeStatus)
}

// Shards sends a call to a shard's leader, or to one replica: see shardrouter.Shards.
type Shards interface {
	Write(ctx context.Context, shard wire.Shard, try kv.Attempt) error
	Attempt(ctx context.Context, to kv.Target, try kv.Attempt) error
}

// Leaders knows which node leads a shard: see shardrouter.Leaders.
type Leaders interface {
	Find(ctx context.Context, shard wire.Shard) string
	Learn(shard wire.Shard, node string)
}

// Host is the node in this process.
type Host interface {
	// Waiting says what the node is waiting for in order to join a cluster. It returns "" once the
	// node has joined.
	Waiting() string
	// Describe returns the node's report, leaving Started, NotReady and Replicas unset. self is the
	// entry that the node registers in the slot table, or nil if the node has not joined yet.
	Describe(table wire.Table, self *wire.Node) wire.NodeReport
	SlotUsage() []kv.SlotUsage
	// AddReplica makes a replica and returns its Raft id.
	AddReplica(wire.NewReplica) (id string, err error)
	// Init creates the cluster unless it already exists.
	Init(context.Context) (wire.InitReply, error)
	// Invite tells a node that has lost its data which cluster it belongs to.
	Invite(ctx context.Context, peerAddress string, table wire.Table) error
}

// Manager bundles the components of this package. All of them are safe for concurrent use.
type Manager struct {
	Status    *Status
	Planner   *Planner
	Overviews *Overviews
	Nodes     *NodeAdmin
	Shards    *ShardAdmin
	Settings  *SettingsAdmin

	// These are nil in a standalone router.
	Agent     *Agent
	Registrar *Registrar
	loops     []func(context.Context)
}

// New connects the components. It starts no goroutines.
func New(cfg Config) *Manager {
	dir, shards, timeout, log := cfg.Directory, cfg.Shards, cfg.RequestTimeout, cfg.Logger
	observer := &observer{dir: dir, replaceAfter: cfg.ReplaceAfter}
	// after a short peak, the average must drop again before Splits.After has passed
	observer.loads.time = min(loadTime, cfg.Splits.After/5)
	splits := &autoSplitter{shards: shards, limits: cfg.Splits, timeout: timeout, log: log}
	m := &Manager{
		Planner: &Planner{dir: dir, leaders: cfg.Leaders, observer: observer, splits: splits, node: cfg.Node},
		Nodes: &NodeAdmin{
			dir:        dir,
			shards:     shards,
			host:       cfg.Host,
			observer:   observer,
			timeout:    timeout,
			leaderWait: cfg.LeaderWait,
		},
		Shards:   &ShardAdmin{dir: dir, shards: shards, leaders: cfg.Leaders, timeout: timeout},
		Settings: &SettingsAdmin{dir: dir, shards: shards, timeout: timeout},
	}
	symptoms := &symptomLog{symptoms: cfg.Symptoms, log: log}
	m.loops = append(m.loops, func(ctx context.Context) { learnBackups(ctx, dir, cfg.NoteBackup) })
	if cfg.Host != nil {
		started := time.Now()
		splits.divide = m.Shards.divideFor
		m.Agent = &Agent{
			dir:        dir,
			host:       cfg.Host,
			planner:    m.Planner,
			node:       cfg.Node,
			started:    started,
			notReady:   cfg.NotReady,
			history:    cfg.History,
			symptoms:   cfg.Symptoms,
			symptomLog: symptoms,
		}
		m.Registrar = &Registrar{
			dir:          dir,
			shards:       shards,
			started:      started,
			timeout:      timeout,
			replaceAfter: cfg.ReplaceAfter,
			log:          log,
		}
		splitter := &splitter{dir: dir, shards: shards, timeout: timeout, log: log}
		balancer := &balancer{
			dir:      dir,
			shards:   shards,
			host:     cfg.Host,
			observer: observer,
			splits:   splits,
			timeout:  timeout,
			log:      log,
			moves:    leaderMoves{},
		}
		m.loops = append(m.loops, m.Registrar.shardLoop, splitter.run, balancer.run, m.Agent.findingsLoop)
	}
	m.Status = &Status{dir: dir, local: m.Agent}
	m.Overviews = &Overviews{dir: dir, status: m.Status, planner: m.Planner}
	if cfg.Host == nil {
		m.Overviews.routerHistory, m.Status.routerSymptoms = cfg.History, cfg.Symptoms
		m.loops = append(m.loops, symptoms.runInRouter)
	}
	return m
}

// Run does the background work until ctx ends, and waits for its goroutines to exit.
func (m *Manager) Run(ctx context.Context) {
	var running sync.WaitGroup
	for _, loop := range m.loops {
		running.Go(func() { loop(ctx) })
	}
	running.Wait()
}
