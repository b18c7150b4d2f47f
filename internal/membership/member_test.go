package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"pgregory.net/rapid"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/memdir"
)

// testNetwork connects members of one test. A member that is nil is down.
type testNetwork struct {
	members map[string]*Member               // by address
	mu      sync.Mutex                       // guards sent
	sent    []Proposal                       // all that were ever sent: each may arrive again, late
	loses   func(to string, p Proposal) bool // nil: no proposal is lost
}

func (n *testNetwork) Info(_ context.Context, address string) (Info, error) {
	if m := n.members[address]; m != nil {
		return m.Info(), nil
	}
	return Info{}, errors.New("down")
}

func (n *testNetwork) Propose(_ context.Context, address string, p Proposal) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.sent = append(n.sent, p)
	if m := n.members[address]; m != nil && (n.loses == nil || !n.loses(address, p)) {
		return m.Accept(p)
	}
	return errors.New("down")
}

func (n *testNetwork) Init(ctx context.Context, address string) (InitResult, error) {
	if m := n.members[address]; m != nil {
		return m.initAsProposer(ctx)
	}
	return InitResult{}, errors.New("down")
}

// testNodes are the nodes that may form a cluster.
type testNodes struct {
	t         rapid.TB
	network   *testNetwork
	directory string
	join      []string
}

func newTestNodes(t rapid.TB, directory string, count int) *testNodes {
	n := &testNodes{t: t, network: &testNetwork{members: map[string]*Member{}}, directory: directory}
	for i := range count {
		n.join = append(n.join, fmt.Sprintf("n%d:7080", i+1))
	}
	return n
}

func (n *testNodes) start(i int) *Member {
	m, err := Open(Config{
		Directory:  filepath.Join(n.directory, n.join[i]),
		Cluster:    "test",
		Name:       fmt.Sprintf("n%d", i+1),
		APIAddress: "api",
		Join:       n.join,
		Settings:   Settings{ShardCount: 2, SlotFunction: "last-byte"},
		Logger:     slog.New(slog.DiscardHandler),
		Network:    n.network,
	})
	if err != nil {
		n.t.Fatal(err)
	}
	n.network.members[n.join[i]] = m
	return m
}

func (n *testNodes) wipe(i int) {
	n.network.members[n.join[i]] = nil
	if err := os.RemoveAll(filepath.Join(n.directory, n.join[i])); err != nil {
		n.t.Fatal(err)
	}
}

// created returns the ids of the clusters that nodes belong to.
func (n *testNodes) created() map[string]int {
	ids := map[string]int{}
	for _, m := range n.network.members {
		if m != nil && m.record().Created {
			ids[m.record().Plan.ID]++
		}
	}
	return ids
}

// TestThereIsNeverASecondCluster: nodes stop, start and lose their disks at any moment, and
// messages arrive late. At no time do nodes belong to different clusters. When all stay up, all
// belong to one.
func TestThereIsNeverASecondCluster(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		directory, err := os.MkdirTemp(memdir.Parent(), "kvorum-membership-")
		if err != nil {
			t.Fatal(err)
		}
		defer os.RemoveAll(directory)
		n := newTestNodes(t, directory, 3)
		for i := range n.join {
			n.start(i)
		}
		for range rapid.IntRange(5, 60).Draw(t, "steps") {
			i := rapid.IntRange(0, 2).Draw(t, "node")
			m := n.network.members[n.join[i]]
			switch action := rapid.SampledFrom([]string{
				"advance", "advance", "init", "init", "stop", "start", "wipe", "late message",
			}).Draw(t, "action"); {
			case action == "start" && m == nil:
				n.start(i)
			case m == nil:
			case action == "advance":
				_, _ = m.advance(t.Context()) // an error is a missing node
			case action == "init":
				lost := rapid.SliceOfN(rapid.SampledFrom(n.join), 0, 3).Draw(t, "lost to")
				created := rapid.Bool().Draw(t, "in the last step")
				n.network.loses = func(to string, p Proposal) bool {
					return p.Created == created && slices.Contains(lost, to)
				}
				_, _ = m.Init(t.Context())
				n.network.loses = nil
			case action == "stop":
				n.network.members[n.join[i]] = nil
			case action == "wipe":
				n.wipe(i)
			case action == "late message" && len(n.network.sent) > 0:
				_ = m.Accept(rapid.SampledFrom(n.network.sent).Draw(t, "message"))
			}
			if ids := n.created(); len(ids) > 1 {
				t.Fatalf("nodes belong to different clusters: %v", ids)
			}
		}
		for i := range n.join {
			n.start(i)
		}
		for range 10 {
			_, _ = n.network.members[n.join[1]].Init(t.Context())
			for _, address := range n.join {
				if _, err := n.network.members[address].advance(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
		}
		if ids := n.created(); len(ids) != 1 {
			t.Fatalf("with all nodes up they belong to clusters %v, want all to one", ids)
		}
		for _, m := range n.network.members {
			if !m.record().Created {
				t.Fatalf("node %s has not joined: %s", m.Info().Name, m.Waiting())
			}
		}
	})
}

// TestWaitingNodesSayWhatIsWrong: a mistake in the flags of one node is said by name.
func TestWaitingNodesSayWhatIsWrong(t *testing.T) {
	blank := func(address, name, disk string, join ...string) answer {
		return answer{address: address, info: Info{Name: name, Disk: disk, Join: join}}
	}
	member := func(address, id string) answer {
		return answer{
			address: address,
			info: Info{
				Name:    address,
				Disk:    address,
				Created: true,
				Plan:    &Plan{ID: id, Nodes: []Node{{Name: address, Disk: address}}},
			},
		}
	}
	self := record{Name: "n2", Disk: "d2"}
	for name, c := range map[string]struct {
		answers []answer
		want    string
	}{
		"one is down": {
			[]answer{blank("a:1", "n1", "d1", "a:1", "b:1"), {address: "b:1", err: errors.New("connection refused")}},
			"b:1: connection refused",
		},
		"other list": {[]answer{blank("a:1", "n1", "d1", "a:1", "b:1"), blank("b:1", "n2", "d2", "b:1")}, "--join=b:1"},
		"one name for two": {
			[]answer{blank("a:1", "n2", "d1", "a:1", "b:1"), blank("b:1", "n2", "d2", "a:1", "b:1")}, "--name",
		},
		"one node for two": {
			[]answer{blank("a:1", "n2", "d2", "a:1", "b:1"), blank("b:1", "n2", "d2", "a:1", "b:1")}, "same node",
		},
		"not on the list": {[]answer{blank("a:1", "n1", "d1", "a:1")}, "none of the addresses"},
		"two clusters":    {[]answer{member("a:1", "x"), member("b:1", "y")}, "different clusters"},
		"waits for init": {
			[]answer{blank("a:1", "n1", "d1", "a:1", "b:1"), blank("b:1", "n2", "d2", "a:1", "b:1")},
			"kvorum cluster init",
		},
	} {
		t.Run(name, func(t *testing.T) {
			if next := decide(self, c.answers); !strings.Contains(next.wait, c.want) || next.adopt != nil {
				t.Errorf("%+v, want to wait for %q", next, c.want)
			}
		})
	}
}

func TestOthersReachANodeUnderItsAddressInJoin(t *testing.T) {
	for _, c := range []struct{ listens, join, want string }{
		{"0.0.0.0:8080", "n1:7080", "n1:8080"},
		{"[::]:8080", "10.0.0.1:7080", "10.0.0.1:8080"},
		{"10.0.0.1:8080", "n1:7080", "10.0.0.1:8080"},
		{"kv.example.org:80", "n1:7080", "kv.example.org:80"},
	} {
		if got := WithHost(c.listens, hostOf(c.join)); got != c.want {
			t.Errorf("%s, in --join %s: %s, want %s", c.listens, c.join, got, c.want)
		}
	}
}

// TestNodeThatLostItsDataCreatesNoCluster: a node that lists only itself, and has lost its data,
// looks like a new one. If replicas of its cluster look for it, it waits, and joins that cluster
// when it is told where the others are.
func TestNodeThatLostItsDataCreatesNoCluster(t *testing.T) {
	n := newTestNodes(t, memdir.New(t), 2)
	n.join = []string{"n1:7080", "n2:7080"}
	for range 2 {
		n.start(0)
		n.start(1)
	}
	if _, err := n.start(0).Init(t.Context()); err != nil {
		t.Fatal(err)
	}
	other := n.network.members["n2:7080"]
	plan, created := other.Plan()
	if !created {
		t.Fatal("no cluster")
	}
	n.wipe(0)
	lost, err := Open(Config{
		Directory: filepath.Join(n.directory, "n1:7080"),
		Cluster:   "test",
		Name:      "n1",
		Join:      n.join[:1],
		Settings:  Settings{ShardCount: 2, SlotFunction: "last-byte"},
		Logger:    slog.New(slog.DiscardHandler),
		Network:   n.network,
		MissedBy:  func() (string, string) { return "n2", "another cluster" },
	})
	if err != nil {
		t.Fatal(err)
	}
	n.network.members["n1:7080"] = lost
	if _, err := lost.Init(t.Context()); err == nil || !strings.Contains(err.Error(), "node n2 looks for the data") ||
		lost.record().Created {
		t.Fatalf("init: %v, created %v", err, lost.record().Created)
	}
	for name, table := range map[string]wire.Table{
		"without its name": {Nodes: []wire.Node{{Name: "n2"}}},
		"with its name":    {Nodes: []wire.Node{{Name: "n1"}, {Name: "n2"}}},
	} {
		err := other.Invite(t.Context(), "n1:7080", table)
		if known := len(table.Nodes) == 2; (err == nil) != known {
			t.Errorf("invited by a slot table %s: %v", name, err)
		}
	}
	got, joined := lost.Plan()
	if !joined || got.ID != plan.ID || len(lost.Table().Nodes) != 2 || len(lost.FirstReplicas()) != 0 {
		t.Errorf("it belongs to %q (%v), want %q, with the slot table and no replicas", got.ID, joined, plan.ID)
	}
}

// A node that does not answer may have the data of an earlier cluster.
func TestInitNeedsAnAnswerOfEachNode(t *testing.T) {
	n := newTestNodes(t, memdir.New(t), 3)
	for _, m := range []*Member{n.start(0), n.start(1)} {
		_, err := m.Init(t.Context())
		if err == nil || !strings.Contains(err.Error(), "n3:7080") || len(n.created()) > 0 {
			t.Fatalf("init without n3: %v, clusters %v", err, n.created())
		}
	}
	if _, err := n.start(2).Init(t.Context()); err != nil || len(n.created()) != 1 {
		t.Errorf("init with n3: %v, clusters %v", err, n.created())
	}
}

func TestOnlyOneOfManyInitsCreates(t *testing.T) {
	n := newTestNodes(t, memdir.New(t), 3)
	first := n.start(0)
	n.start(1)
	_, err := first.Init(t.Context())
	if err == nil || wire.AsError(err).Outcome() != wire.NotApplied || !strings.Contains(err.Error(), "n3:7080") {
		t.Fatalf("init without n3: %v", err)
	}
	n.start(2)
	if _, err := first.advance(t.Context()); err != nil || len(n.created()) > 0 {
		t.Fatalf("after a refused init: clusters %v, %v", n.created(), err)
	}
	var created atomic.Int32
	var calls sync.WaitGroup
	for i := range 12 {
		calls.Go(func() {
			reply, err := n.network.members[n.join[i%3]].Init(t.Context())
			if plan, _ := first.Plan(); err != nil || reply.ID != plan.ID {
				t.Errorf("init: %+v, %v; want cluster %s", reply, err, plan.ID)
			}
			if reply.Created {
				created.Add(1)
			}
		})
	}
	calls.Wait()
	n.wipe(0)
	if reply, err := n.start(0).Init(t.Context()); err != nil || reply.Created || n.created()[reply.ID] != 2 ||
		created.Load() != 1 {
		t.Errorf("%d calls created a cluster; then init at a wiped node: %+v, %v", created.Load(), reply, err)
	}
}

// TestProposerGivesUpItsPlan: the others may learn late that an earlier cluster was created.
func TestProposerGivesUpItsPlan(t *testing.T) {
	self := record{Disk: "new", Plan: &Plan{ID: "second", Nodes: []Node{{Disk: "new"}}}}
	first := &Plan{ID: "first", Nodes: []Node{{Disk: "lost"}, {Disk: "d2"}}}
	next := decide(self, []answer{{info: Info{Disk: "new"}}, {info: Info{Disk: "d2", Created: true, Plan: first}}})
	if next.adopt != first {
		t.Errorf("the next step is %+v", next)
	}
}

func TestFoundersMustAgreeOnTheirSettings(t *testing.T) {
	first := answer{address: "a:1", info: Info{Name: "n1", Disk: "d1"}}
	for other, agrees := range map[Settings]bool{
		{Replicas: 3}:          true,
		{IdempotencyBytes: 1}:  true,
		{Replicas: 5}:          false,
		{ShardCount: 2}:        false,
		{SlotFunction: "hash"}: false,
	} {
		next := decide(record{Disk: "d1"}, []answer{
			first,
			{address: "b:1", info: Info{Name: "n2", Disk: "d2", Settings: other}},
		})
		if (next.founders != nil) != agrees {
			t.Errorf("with %+v the next step is %+v", other, next)
		}
	}
}
