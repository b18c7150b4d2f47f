package controller

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/network"
	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/internal/testkit/memdir"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/replica/raftstore"
	"github.com/kvorum/kvorum/store"
)

var memory memnet.Network

// listenFor listens in memory for a test, and on a socket for a benchmark.
func listenFor(t testing.TB, address string) (net.Listener, error) {
	if _, measures := t.(*testing.B); measures {
		return network.Listen(context.Background(), address)
	}
	return memory.Listen(context.Background(), address)
}

// dialFor reaches the listeners of listenFor.
func dialFor(t testing.TB) peer.DialFunc {
	if _, measures := t.(*testing.B); measures {
		return network.Dial
	}
	return memory.Dial
}

// testShard is a real shard: controllers with real disks. Use it under memnet.Test: in real time a
// short stall of the machine changes its leader.
type testShard struct {
	t           testing.TB
	members     []wire.Member
	directories []string
	nodes       []*Controller
	ports       map[int]*peer.Server
	wiped       map[int]int // how often each disk was wiped
	change      func(i int, cfg *Config)
	// prepared, unless nil, is called with each controller before it starts
	prepared func(i int, c *Controller)
}

func fastTuning() Tuning {
	t := DefaultTuning()
	t.HeartbeatTimeout = 250 * time.Millisecond
	t.ElectionTimeout = 250 * time.Millisecond
	t.LeaderLeaseTimeout = 250 * time.Millisecond
	t.CommitTimeout = 5 * time.Millisecond
	t.DiskStallTimeout, t.DiskProbeInterval = 500*time.Millisecond, 50*time.Millisecond
	t.DiskReserveBytes, t.JournalBytes = 64<<10, 1<<20
	t.ConfirmTimeout = 500 * time.Millisecond
	return t
}

func newTestShard(t testing.TB, n int, change func(i int, cfg *Config)) *testShard {
	s := newUnstartedShard(t, n)
	s.change = change
	s.startAll()
	return s
}

func (s *testShard) listen(address string) net.Listener {
	s.t.Helper()
	l, err := listenFor(s.t, address)
	if err != nil {
		s.t.Fatal(err)
	}
	return l
}

func (s *testShard) config(i int) Config {
	log := slog.New(slog.DiscardHandler)
	if os.Getenv("KVORUM_TEST_LOG") != "" {
		log = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug}))
	}
	disks := map[string]string{}
	for j, m := range s.members {
		disks[m.ID] = fmt.Sprintf("disk-%d-%d", j, s.wiped[j])
	}
	cfg := Config{
		Cluster:          "test",
		Shard:            0,
		Disks:            disks,
		Node:             s.members[i].ID,
		ShardCount:       1,
		SlotFunction:     store.LastByte,
		IdempotencyBytes: 1 << 20,
		Members:          s.members,
		DataDir:          s.directories[i],
		Tuning:           fastTuning(),
		Dial:             dialFor(s.t),
		Logger:           log,
	}
	if s.change != nil {
		s.change(i, &cfg)
	}
	cfg.Disk = raftstore.NewDisk(cfg.DataDir, cfg.Tuning.DiskReserveBytes, cfg.Tuning.DiskStallTimeout)
	cfg.Journal = raftstore.NewJournal(cfg.DataDir, cfg.Tuning.JournalBytes, cfg.Disk, func() []string {
		return []string{s.directories[i]}
	})
	return cfg
}

func (s *testShard) openOn(i int, l net.Listener) {
	s.t.Helper()
	cfg := s.config(i)
	port := servePeers(cfg, l)
	c, err := prepare(cfg, port)
	if err != nil {
		port.Close()
		s.t.Fatalf("open n%d: %v", i, err)
	}
	if s.prepared != nil {
		s.prepared(i, c)
	}
	c.start()
	s.opened(i, c, port)
}

// startAll opens all ports first, so that no node finds another one down.
func (s *testShard) startAll() {
	var listeners []net.Listener
	for _, m := range s.members {
		listeners = append(listeners, s.listen(m.PeerAddress))
	}
	for i, l := range listeners {
		s.openOn(i, l)
	}
}

// start opens a stopped node on its old address and directory.
func (s *testShard) start(i int) { s.openOn(i, s.listen(s.members[i].PeerAddress)) }

func (s *testShard) stop(i int) {
	if s.nodes[i] == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	if err := errors.Join(s.nodes[i].Close(ctx), s.nodes[i].cfg.Journal.Close(ctx)); err != nil {
		s.t.Logf("close n%d: %v", i, err)
	}
	if err := s.ports[i].Close(); err != nil {
		s.t.Logf("close the port of n%d: %v", i, err)
	}
	s.nodes[i] = nil
}

func (s *testShard) opened(i int, c *Controller, port *peer.Server) {
	if s.ports == nil {
		s.ports = map[int]*peer.Server{}
	}
	s.nodes[i], s.ports[i] = c, port
}

// servePeers opens the peer port of a node with one replica.
func servePeers(cfg Config, l net.Listener) *peer.Server {
	self := peer.Identity{Cluster: cfg.Cluster, Node: cfg.Node}
	return peer.Serve(l, func() peer.Identity { return self }, nil, nil)
}

// leader waits for a node that leads and has started its term.
func (s *testShard) leader(but ...int) int {
	s.t.Helper()
	found := -1
	eventually(s.t, "a leader", func() bool {
		for i, c := range s.nodes {
			if c != nil && c.Leading() && !slices.Contains(but, i) {
				found = i
				return true
			}
		}
		return false
	})
	return found
}

func put(key, value string) store.Command {
	return store.Command{Kind: store.CommandPut, Key: []byte(key), Value: []byte(value)}
}

// mustPut writes through whoever leads. It tries again whatever the outcome: the same put twice is
// one more revision.
func (s *testShard) mustPut(key, value string) kv.Applied {
	s.t.Helper()
	var out kv.Applied
	eventually(s.t, "a put of "+key, func() bool {
		for _, c := range s.nodes {
			if c == nil || !c.Leading() {
				continue
			}
			ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
			a, err := c.Propose(ctx, put(key, value))
			cancel()
			if err == nil {
				out = a
				return true
			}
		}
		return false
	})
	return out
}

func (s *testShard) get(i int, key string, consistency wire.Consistency) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	v, _, err := s.nodes[i].Read(ctx, ReadOptions{Consistency: consistency})
	if err != nil {
		return "", err
	}
	row, ok := v.Get([]byte(key))
	if !ok {
		return "", nil
	}
	return string(row.Value), nil
}

// eventually waits for a condition, at most 20 s.
func eventually(t testing.TB, what string, holds func() bool) {
	t.Helper()
	deadline := time.Now().Add(20 * time.Second)
	for !holds() {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s", what)
		}
		time.Sleep(2 * time.Millisecond)
	}
}

func (s *testShard) allReady() {
	s.t.Helper()
	eventually(s.t, "all to be ready", func() bool {
		for _, c := range s.nodes {
			if c != nil && len(c.NotReady()) > 0 {
				return false
			}
		}
		return true
	})
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// within fails the test if f takes longer than limit.
func within(t *testing.T, limit time.Duration, what string, f func()) {
	t.Helper()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		f()
	}()
	select {
	case <-ended:
	case <-time.After(limit):
		t.Fatalf("timed out waiting for %s", what)
	}
}

func value(v *store.View, key string) string {
	row, _ := v.Get([]byte(key))
	return string(row.Value)
}

func (c *Controller) raft() *raft.Raft { return c.guard.Raft() }

// newUnopened returns the components of n0 without stores, raft or goroutines.
func newUnopened(t *testing.T) *Controller {
	s := testShard{t: t, members: testMembers(1), directories: []string{memdir.New(t)}}
	return newController(s.config(0).withDefaults(), nil)
}

// testMembers names n members that nobody listens for.
func testMembers(n int) []wire.Member {
	var out []wire.Member
	for i := range n {
		out = append(out, wire.Member{ID: "n" + string(rune('0'+i)), PeerAddress: "127.0.0.1:1"})
	}
	return out
}

// newUnstartedShard has directories and addresses for n nodes, and none of them runs.
func newUnstartedShard(t testing.TB, n int) *testShard {
	s := &testShard{t: t, nodes: make([]*Controller, n), members: testMembers(n)}
	for i := range n {
		l := s.listen("127.0.0.1:0")
		s.members[i].PeerAddress = l.Addr().String()
		l.Close()
		s.directories = append(s.directories, filepath.Join(memdir.New(t), s.members[i].ID))
	}
	t.Cleanup(func() {
		for i := range s.nodes {
			s.stop(i)
		}
	})
	return s
}
