package cluster

import (
	"context"
	"fmt"
	"hash"
	"io"
	"math/rand/v2"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/nodedisk"
	"github.com/kvorum/kvorum/sim/internal/build"
	"github.com/kvorum/kvorum/sim/internal/disk"
	"github.com/kvorum/kvorum/sim/internal/steps"
	"github.com/kvorum/kvorum/sim/internal/tap"
	"github.com/kvorum/kvorum/sim/internal/timeline"
	"github.com/kvorum/kvorum/sim/internal/vm"
	"github.com/kvorum/kvorum/sim/internal/vnet"
	"github.com/kvorum/kvorum/sim/schedule"
	"github.com/zeebo/xxh3"
)

// Cluster holds the parts of one run. Each part depends only on the parts listed before it. A
// Cluster is not safe for concurrent use, but several Clusters can run at the same time.
type Cluster struct {
	Schedule   *schedule.Schedule
	Random     *rand.Rand // for choices that belong to no single fault
	Timeline   *timeline.Timeline
	Network    *vnet.Network
	Tap        *tap.Tap
	Journal    *Journal
	Topology   *Topology
	Events     *Events
	Rules      *Rules
	Launcher   *Launcher
	History    *History
	Clients    *Clients
	Supervisor *Supervisor
}

// shortageWindow is the number of unread bytes that a connection holds in a run with shortages. It
// is scaled down like the other limits. Otherwise the connections would absorb the replies that
// clients do not read, and a slow link would queue many seconds of data.
const shortageWindow = 8 << 10

// New returns a cluster whose nodes are not switched on yet.
func New(s *schedule.Schedule, o Options) *Cluster {
	t := &timeline.Timeline{}
	cl := &Cluster{
		Schedule: s,
		Random:   s.Random("nemesis", 0),
		Timeline: t,
		Network:  vnet.New(t, s.Random("network", 0).Uint64()),
	}
	if s.Shortage {
		cl.Network.Window = shortageWindow
	}
	cl.Journal = &Journal{options: o, known: s.KnownFailure, timeline: t, Trace: vm.NewTrace(o.Trace),
		MemoryHash: xxh3.New(), Reached: map[string]int{}, failed: map[string]int{}, Found: map[string]bool{}}
	cl.Topology = &Topology{schedule: s, Elected: map[Replica]time.Duration{}, Leaders: map[int]*Node{}}
	cl.Events = &Events{schedule: s, timeline: t, topology: cl.Topology, steps: steps.All(), Roles: map[string]*Node{}}
	cl.attachTap()
	cl.Rules = &Rules{
		schedule:  s,
		random:    cl.Random,
		timeline:  t,
		network:   cl.Network,
		journal:   cl.Journal,
		events:    cl.Events,
		fsyncTime: time.Duration(100+s.Random("fsync", 0).IntN(1900)) * time.Microsecond,
	}
	for i := range s.Nodes + s.Spares {
		cl.Topology.Nodes = append(cl.Topology.Nodes, cl.newNode(schedule.NodeName(i)))
	}
	if s.Router {
		cl.Topology.Router = cl.newNode(RouterName)
	}
	cl.skew()
	cl.Launcher = &Launcher{Programs: o.Programs, timeline: t, trace: cl.Journal.Trace}
	cl.History = &History{tap: cl.Tap, journal: cl.Journal, topology: cl.Topology, open: map[openKey]int{}}
	cl.Clients = &Clients{
		schedule: s,
		topology: cl.Topology,
		launcher: cl.Launcher,
		history:  cl.History,
		Host:     cl.Network.AddHost("clients"),
	}
	cl.Supervisor = &Supervisor{
		schedule:      s,
		random:        cl.Random,
		timeline:      t,
		tap:           cl.Tap,
		journal:       cl.Journal,
		topology:      cl.Topology,
		events:        cl.Events,
		rules:         cl.Rules,
		launcher:      cl.Launcher,
		goroutineHash: o.Goroutines,
		Starts:        map[string][]int64{},
	}
	cl.Rules.setLinks()
	return cl
}

func (cl *Cluster) attachTap() {
	nodes := cl.Topology
	cl.Tap = tap.New(tap.Config{
		Voters:    firstVoters(cl.Schedule),
		Replicas:  cl.Schedule.Replicas(),
		NonVoting: cl.Schedule.NonVoting,
		PeerPort:  PeerPort,
		Fail:      cl.Journal.Fail,
		Message:   cl.Events.message,
		Signal:    cl.Events.signal,
		Durable: func(shard wire.Shard, id string) (nodedisk.Image, error) {
			return Replica{Shard: int(shard), Node: nodes.Node(tap.NodeOf(id))}.Image()
		},
	})
	cl.Network.Tap, cl.Network.Fate = cl.Tap, cl.Events.takeFate
	cl.Topology.tap, cl.Journal.evidence = cl.Tap, cl.Tap.Evidence
}

func (cl *Cluster) newNode(name string) *Node {
	scheme := "http"
	if cl.Schedule.IsSecured() {
		scheme = "https"
	}
	n := &Node{Name: name, Endpoint: fmt.Sprintf("%s://%s:%d", scheme, name, APIPort), Host: cl.Network.AddHost(name),
		Disk: disk.New(), Clock: vm.NewClock(), rate: 1, Leads: map[int]bool{},
		diskReaders: map[int]*nodedisk.Reader{}}
	n.Disk.Watch = func(c disk.Call) disk.Verdict { return cl.Rules.diskCall(n, c) }
	cl.Journal.recordDown(n, "is not switched on yet")
	return n
}

// Close frees all VMs. Failures that are reported after Close are ignored.
func (cl *Cluster) Close() {
	cl.Journal.ended = true
	for _, c := range cl.Clients.Started {
		c.VM.Kill()
	}
	for _, n := range append(cl.Topology.Nodes, cl.Topology.Router) {
		if n != nil && n.VM != nil {
			n.VM.Kill()
		}
	}
}

// Launcher starts VMs, and numbers them for the trace.
type Launcher struct {
	Programs *Programs
	timeline *timeline.Timeline
	trace    *vm.Trace
	Count    int // number of VMs started so far
}

// AwaitClient runs the simulation until client c has exited. It reports a failure if c is still
// running after limit, or exits with a code other than 0.
func (cl *Cluster) AwaitClient(c *Client, limit time.Duration) {
	cl.Advance(cl.Timeline.Now().Add(limit), func() bool { return c.Done })
	switch {
	case !c.Done:
		cl.Journal.Fail("operations end", fmt.Sprintf("clients still wait %s after the last fault", limit))
	case c.Code != 0:
		cl.Journal.Fail("exit", "the program of the clients: "+c.LastOutput())
	}
}

func (l *Launcher) Start(c vm.Config) *vm.Machine {
	c.Number, c.Timeline, c.Trace = l.Count, l.timeline, l.trace
	l.Count++
	return vm.Start(context.Background(), c)
}

// Options do not affect what happens in a run, except that Until ends it earlier.
type Options struct {
	Programs   *Programs
	Trace      io.Writer   // gets every record of the trace; nil: only its hash is kept
	Log        io.Writer   // gets the logs of the nodes and of the simulation
	Goroutines hash.Hash64 // gets every choice of the goroutine scheduler
	// Until names an oracle: the run ends when it fails. Default: AnyOracle.
	Until string
	// Without names oracles to switch off, for example to see whether other oracles find the same
	// bug.
	Without []string
	Find    []string // texts to look for in the log

	Progress func(time.Duration) // if set, called with the simulated time once per simulated second
	Failed   func(Failure)       // if set, called for each failure as soon as it occurs
}

// AnyOracle as Options.Until ends a run at its first failure.
const AnyOracle = "*"

// Programs holds the compiled programs of nodes and clients. Any number of simulations can use them
// at the same time.
type Programs struct {
	Node, Client vm.Program
	Hash         string
}

// Load compiles the WebAssembly programs in b with the engine e.
func Load(ctx context.Context, e vm.Engine, b build.Programs) (*Programs, error) {
	node, err := e.Load(ctx, b.Node)
	if err != nil {
		return nil, err
	}
	client, err := e.Load(ctx, b.Client)
	if err != nil {
		return nil, err
	}
	return &Programs{Node: node, Client: client, Hash: b.Hash}, nil
}

// skew gives each node's wall clock a random offset, and makes the node's clocks run slightly fast
// or slow, as real clocks do.
func (cl *Cluster) skew() {
	draw := cl.Schedule.Random("skew", 0)
	for _, n := range cl.Topology.Nodes {
		if cl.Schedule.Skew > 0 {
			n.Clock.Jump(time.Duration(draw.Int64N(int64(2*cl.Schedule.Skew))) - time.Duration(cl.Schedule.Skew))
		}
		n.rate = 1 + cl.Schedule.Drift*(2*draw.Float64()-1)
		n.Clock.SetRate(0, n.rate)
		n.NoteClock(cl.Timeline.Now())
	}
}

// Advance runs the simulation until the given time, or until done returns true.
func (cl *Cluster) Advance(end timeline.Time, done func() bool) {
	second := cl.Timeline.Elapsed() / time.Second
	for !cl.Journal.Stopped && (done == nil || !done()) && cl.Timeline.Next(end) {
		if cl.Journal.options.Progress != nil && cl.Timeline.Elapsed()/time.Second > second {
			second = cl.Timeline.Elapsed() / time.Second
			cl.Journal.options.Progress(cl.Timeline.Elapsed())
		}
	}
}
