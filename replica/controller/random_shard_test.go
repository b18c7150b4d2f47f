package controller

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/internal/testkit/memdir"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/replica/raftstore"
	"github.com/kvorum/kvorum/store"
)

// randomShard is the shard of one scenario. Only the scenario's goroutine starts and ends
// processes.
type randomShard struct {
	t          *testing.T
	scenario   shardScenario
	seen       *eventCounts
	violations *firstViolation
	commits    *commitRecord
	calls      callRecord
	story      []string // the steps that were executed, for the report of a violation

	nodes       []*shardNode
	shaper      memnet.Shaper
	root        string // contains all data directories
	directories int    // how many data directories were made

	tasks      sync.WaitGroup // calls, administrative requests, and the closing of crashed processes
	isChanging atomic.Bool    // a change of members is in progress
}

// shardNode is what outlasts the processes of a node.
type shardNode struct {
	name, address string
	speed         nodeSpeed
	links         map[string]*link // to the other nodes, by name
	// raftGate holds what this node sends on the Raft connections that it has opened. The control
	// connections still work, so a replica can learn of entries that it does not get.
	raftGate gate

	id      string // of the node's current replica
	joins   bool   // that replica is not one of the first members
	disk    *faultyDisk
	durable durableState                // what the last process had stored when it ended
	process atomic.Pointer[nodeProcess] // nil while the node is down
}

// nodeProcess is one run of a node, from its start to its stop or crash.
type nodeProcess struct {
	*Controller
	listener  net.Listener
	port      *peer.Server
	watched   *watchedLog
	hasEnded  atomic.Bool // nobody sees what the process does from now on
	startedAt uint64      // the highest index that any replica had applied when the process started
}

func newRandomShard(t *testing.T, scenario shardScenario, seen *eventCounts) *randomShard {
	s := &randomShard{t: t, scenario: scenario, seen: seen, root: memdir.New(t)}
	s.violations = &firstViolation{began: time.Now()}
	s.commits = newCommitRecord(scenario, s.violations, seen)
	for i, speed := range scenario.Nodes {
		name := fmt.Sprint("n", i)
		s.nodes = append(s.nodes, &shardNode{
			name: name, address: fmt.Sprintf("127.0.60.%d:1", i+1), speed: speed, links: map[string]*link{},
			id: name, joins: i >= scenario.Voters, disk: s.newDisk(),
		})
		s.shaper.Set(name, memnet.Link{Delay: speed.LinkDelay})
	}
	for _, from := range s.nodes {
		for _, to := range s.nodes {
			if from != to {
				from.links[to.name] = newLink(t, to.address)
			}
		}
	}
	return s
}

func (s *randomShard) newDirectory() string {
	s.directories++
	return filepath.Join(s.root, fmt.Sprint(s.directories))
}

func (s *randomShard) newDisk() *faultyDisk {
	return &faultyDisk{directory: s.newDirectory(), unsynced: map[int64][]byte{}}
}

// form starts all nodes, and adds the read replicas to the shard.
func (s *randomShard) form() error {
	if err := s.startNodes(); err != nil {
		return err
	}
	s.nodes[0].process.Load().LeadFirst()
	for _, n := range s.nodes[s.scenario.Voters:] {
		err := s.await("add the read replica "+n.id, func() error {
			return s.changeMember(kv.AddLearner, n.id, s.commits.members().Index)
		})
		if err != nil {
			return err
		}
	}
	return s.awaitFullService()
}

func (s *randomShard) config(n *shardNode, p *nodeProcess) Config {
	cfg := Config{
		Cluster: "test", Node: n.name, ID: n.id, Joins: n.joins,
		ShardCount: 1, SlotFunction: store.LastByte, IdempotencyBytes: 1 << 20,
		MaxValueBytes: int64(s.scenario.MaxValueBytes), Tuning: s.scenario.Tuning, DataDir: n.disk.directory,
		// The address of a node is its name, from which Dial finds the link.
		Locate: func(node string) (wire.Member, bool) { return wire.Member{ID: node, PeerAddress: node}, true },
		Dial:   func(ctx context.Context, to string) (net.Conn, error) { return s.dial(ctx, n, p, to) },
	}
	for _, voter := range s.nodes[:s.scenario.Voters] {
		cfg.Members = append(cfg.Members, wire.Member{ID: voter.name})
	}
	if os.Getenv("KVORUM_TEST_LOG") != "" {
		cfg.Logger = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug}))
	}
	directories := []string{cfg.DataDir}
	cfg.Disk = raftstore.NewDisk(cfg.DataDir, cfg.Tuning.DiskReserveBytes, cfg.Tuning.DiskStallTimeout)
	cfg.Journal = raftstore.NewJournal(cfg.DataDir, cfg.Tuning.JournalBytes, cfg.Disk,
		func() []string { return directories })
	cfg.Journal.OpenFile = n.disk.openJournal
	return cfg
}

func (s *randomShard) dial(ctx context.Context, from *shardNode, p *nodeProcess, to string) (net.Conn, error) {
	if from.links[to] == nil { // the replica dials an earlier replica of its own node
		return nil, syscall.ECONNREFUSED
	}
	conn, err := memory.Dial(ctx, from.links[to].address())
	if err != nil {
		return nil, err
	}
	if from.speed.LinkDelay > 0 {
		conn = s.shaper.Shape(conn, from.name, to)
	}
	return processConn{conn, p}, nil
}

// startNodes starts the nodes that are down.
func (s *randomShard) startNodes() error {
	for _, n := range s.nodes {
		if n.process.Load() != nil {
			continue
		}
		if err := s.start(n); err != nil {
			return fmt.Errorf("%s cannot start: %w", n.name, err)
		}
	}
	return nil
}

func (s *randomShard) start(n *shardNode) error {
	listener, err := memory.Listen(context.Background(), n.address)
	if err != nil {
		return err
	}
	p := &nodeProcess{listener: listener, startedAt: s.commits.highestIndex()}
	n.disk.onWrite = s.checkJournalWrite
	cfg := s.config(n, p)
	p.port = servePeers(cfg, processListener{listener, p})
	if p.Controller, err = prepare(cfg, p.port); err != nil {
		return errors.Join(err, p.port.Close())
	}
	p.stores.Votes.StableStore = faultyVotes{p.stores.Votes.StableStore, n.disk, s.seen}
	p.watched = s.watchLog(p)
	p.raftConfig.Log, p.raftConfig.FSM = p.watched, &watchedFSM{fsm: p.fsm, commits: s.commits}
	dialRaft := p.raftConfig.Dial
	p.raftConfig.Dial = func(ctx context.Context, id string) (net.Conn, error) {
		conn, err := dialRaft(ctx, id)
		if err != nil {
			return nil, err
		}
		return holdConn(conn, &n.raftGate), nil
	}
	err = errors.Join(n.durable.checkKept(p.stores), p.watched.noteFoundEntries())
	n.disk.latency.Store(int64(n.speed.DiskLatency))
	p.start()
	n.process.Store(p)
	return err
}

// stop ends a process gracefully. Its disk may fail meanwhile, but does not hang.
func (s *randomShard) stop(n *shardNode) error {
	p := n.process.Swap(nil)
	if p == nil {
		return nil
	}
	s.checkNotFailed(p)
	n.disk.gate.release()
	if err := p.shutDown(); err != nil {
		return err
	}
	n.durable = p.durableState()
	n.disk.latency.Store(0) // a start holds mutexes while it writes, which would stop virtual time
	return n.disk.repair()
}

// crash ends a process at once. With a power loss, the node may lose what it has not synced.
func (s *randomShard) crash(n *shardNode, losesPower bool, r *rand.Rand) (err error) {
	synctest.Wait() // no file changes while the disk is copied
	p, old := n.process.Swap(nil), n.disk
	if p == nil {
		return nil
	}
	s.checkNotFailed(p)
	p.hasEnded.Store(true)
	n.durable = p.durableState()
	if n.disk, err = old.copyTo(s.newDirectory()); err == nil && losesPower {
		s.seen.addIf(len(n.disk.unsynced) > 0, eventUnsyncedLost)
		err = n.disk.losePower(r)
	}
	old.gate.fail(syscall.EIO)
	old.gate.release()
	// The next process needs the address at once. This must precede shutDown, which also closes the
	// listener.
	err = errors.Join(err, p.listener.Close())
	s.tasks.Go(func() {
		if err := errors.Join(p.shutDown(), os.RemoveAll(old.directory)); err != nil {
			s.violations.report("%v", err)
		}
	})
	return err
}

// shutDown closes all parts of a process. It returns an error only if they do not end, because
// other errors are to be expected from a disk that fails.
func (p *nodeProcess) shutDown() error {
	ctx, cancel := context.WithTimeout(context.Background(), recoveryLimit)
	defer cancel()
	err := errors.Join(p.Close(ctx), p.cfg.Journal.Close(ctx), p.port.Close())
	if ctx.Err() != nil {
		return fmt.Errorf("%s has not closed within %v: %w", p.ID(), recoveryLimit, err)
	}
	return nil
}

// replace gives a node a new, empty replica, as the manager does after a removal.
func (s *randomShard) replace(n *shardNode) error {
	if err := s.stop(n); err != nil {
		return err
	}
	n.id, n.joins, n.disk, n.durable = kv.NewReplicaID(n.name), true, s.newDisk(), durableState{}
	return s.start(n)
}

func (s *randomShard) close() error {
	var errs []error
	for _, n := range s.nodes {
		errs = append(errs, s.stop(n))
	}
	s.repairLinks()
	for _, n := range s.nodes {
		for _, l := range n.links {
			l.close()
		}
	}
	s.tasks.Wait()
	return errors.Join(errs...)
}

func (s *randomShard) running() (processes []*nodeProcess) {
	for _, n := range s.nodes {
		if p := n.process.Load(); p != nil {
			processes = append(processes, p)
		}
	}
	return processes
}

// runningMembers returns the processes whose replicas are in the newest committed configuration.
func (s *randomShard) runningMembers() []*nodeProcess {
	members := s.commits.members()
	return slices.DeleteFunc(s.running(), func(p *nodeProcess) bool {
		return !slices.Contains(members.Voters, p.ID()) && !slices.Contains(members.Learners, p.ID())
	})
}

// leaders returns the processes that believe that they lead.
func (s *randomShard) leaders() []*nodeProcess {
	return slices.DeleteFunc(s.running(), func(p *nodeProcess) bool { return p.Leader() != p.Node() })
}

// leader returns the leader of the highest term, or nil if no process leads.
func (s *randomShard) leader() (leader *nodeProcess) {
	highest := uint64(0)
	for _, p := range s.running() {
		if term := ledTerm(p.raft()); term > highest {
			leader, highest = p, term
		}
	}
	return leader
}

// processConn is a connection that sends nothing after its process has crashed.
type processConn struct {
	net.Conn
	process *nodeProcess
}

func (c processConn) Write(b []byte) (int, error) {
	if c.process.hasEnded.Load() {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(b)
}

type processListener struct {
	net.Listener
	process *nodeProcess
}

func (l processListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return processConn{conn, l.process}, nil
}

// heldConn is a connection whose writes wait while a gate is held, or until it is closed.
type heldConn struct {
	net.Conn
	gate  *gate
	open  context.Context
	close context.CancelFunc
}

func holdConn(conn net.Conn, g *gate) heldConn {
	open, cancel := context.WithCancel(context.Background())
	return heldConn{conn, g, open, cancel}
}

func (c heldConn) Write(b []byte) (int, error) {
	c.gate.mu.Lock()
	released := c.gate.mu.opened
	c.gate.mu.Unlock()
	if released != nil {
		select {
		case <-released:
		case <-c.open.Done():
		}
	}
	return c.Conn.Write(b)
}

func (c heldConn) Close() error {
	defer c.close()
	return c.Conn.Close()
}
