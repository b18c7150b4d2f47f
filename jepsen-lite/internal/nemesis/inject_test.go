package nemesis

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/jepsen-lite/internal/faultfs"
	"github.com/kvorum/kvorum/jepsen-lite/internal/netns"
)

// fakeNode is a node that only records the calls of its methods, to check what a nemesis does to
// which node. The tests of package cluster check that real processes end and stop.
type fakeNode struct {
	id      string
	deaf    bool // does not stop when it is told to
	mu      sync.Mutex
	up      bool
	stopped bool
	calls   []string

	endsBadly, staysDown bool
}

func (p *fakeNode) note(what string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.calls = append(p.calls, what)
}

func (p *fakeNode) ID() string { return p.id }
func (p *fakeNode) Kill(context.Context) (string, error) {
	p.note("kill")
	p.up, p.stopped = false, false
	return p.id + " is gone", nil
}
func (p *fakeNode) Start(context.Context) error {
	p.note("start")
	p.up = !p.staysDown
	return nil
}
func (p *fakeNode) Ready(context.Context) error {
	if !p.up || p.stopped {
		return fmt.Errorf("%s is not ready", p.id)
	}
	return nil
}
func (p *fakeNode) Pause(context.Context) (string, error) {
	p.note("pause")
	p.stopped = !p.deaf
	return p.id + " stands still", nil
}
func (p *fakeNode) Paused() error {
	if !p.stopped {
		return errors.New(p.id + " runs")
	}
	return nil
}
func (p *fakeNode) Resume(context.Context) error {
	p.note("resume")
	p.stopped = false
	return nil
}
func (p *fakeNode) Terminate(context.Context) (string, error) {
	p.note("terminate")
	p.up = false
	if p.endsBadly {
		return "", errors.New("ended with code 2")
	}
	return p.id + " ended", nil
}
func (p *fakeNode) EndedByReadError() (bool, error) { return false, nil }
func (p *fakeNode) Reload(context.Context) (string, error) {
	p.note("reload")
	return "reloaded", nil
}

// fakeCluster returns a target with 3 nodes. Shard 0 has replicas on n1 and n2, shard 1 on all. The
// first running node of a shard's list is its leader: n1 and n2.
func fakeCluster(deaf bool) (*Target, []*fakeNode) {
	t := &Target{
		Grower:         &fakeGrower{},
		Leases:         fakeLeases{},
		TransferLeader: func(context.Context, int) error { return nil },
	}
	var all []*fakeNode
	for i := range 3 {
		p := &fakeNode{id: fmt.Sprintf("n%d", i+1), up: true, deaf: deaf}
		t.Nodes, all = append(t.Nodes, p), append(all, p)
	}
	shards := [][]Node{{all[0], all[1]}, {all[1], all[2], all[0]}}
	t.Replicas = func(_ context.Context, shard int) ([]Node, error) { return shards[shard], nil }
	t.Leader = func(_ context.Context, shard int) (Node, error) {
		for _, n := range shards[shard] {
			if n.Ready(context.Background()) == nil {
				return n, nil
			}
		}
		return nil, errors.New("no leader")
	}
	front, router := &fakeNode{id: "haproxy", up: true}, &fakeNode{id: "router", up: true}
	t.Proxy, t.Router = front, router
	t.Network = &fakeNetwork{all: all}
	t.Unplugger = t.Network.(*fakeNetwork)
	t.Disks, t.Zones = map[string]Disk{}, map[string]string{"n1": "a", "n2": "b", "n3": "c"}
	for _, p := range all {
		t.Disks[p.id] = &fakeDisk{of: p, takes: 1}
	}
	return t, append(all, front, router)
}

// fakeNetwork is a network that records its calls in the calls of the nodes that they affect.
type fakeNetwork struct {
	mu      sync.Mutex // of stuck
	all     []*fakeNode
	leaky   bool // packets pass in spite of a cut
	silent  bool // nobody sends anything
	stuck   int  // number of test packets that are lost after healing
	blocked []netns.Link
}

func (w *fakeNetwork) note(what string, links []netns.Link) {
	for _, p := range w.all {
		for _, l := range links {
			if p.id == l.From || p.id == l.To {
				p.note(what)
			}
		}
	}
}
func (w *fakeNetwork) Cut(_ context.Context, links ...netns.Link) (NetworkFault, error) {
	w.note("cut", links)
	w.blocked = links
	return w, nil
}
func (w *fakeNetwork) Lose(_ context.Context, _ int, links ...netns.Link) (NetworkFault, error) {
	w.note("lose", links)
	return w, nil
}
func (w *fakeNetwork) Slow(_ context.Context, member string, _ int) (NetworkFault, error) {
	w.note("slow", []netns.Link{{From: member}})
	return w, nil
}
func (w *fakeNetwork) Unplug(_ context.Context, member string) (NetworkFault, error) {
	w.note("unplug", []netns.Link{{From: member}})
	return w, nil
}
func (w *fakeNetwork) Reaches(_ context.Context, from, to string) (bool, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.blocked == nil && w.stuck > 0 {
		w.stuck--
		return false, nil
	}
	return w.leaky || !slices.Contains(w.blocked, netns.Link{From: from, To: to}), nil
}
func (w *fakeNetwork) Heal(context.Context) error {
	w.blocked = nil
	return nil
}
func (w *fakeNetwork) Proof(context.Context) (string, error) {
	if w.silent {
		return "0 packets", ErrNoProof
	}
	return "7 packets", nil
}

// fakeDisk is a disk that records its calls in the calls of its node.
type fakeDisk struct {
	of      *fakeNode
	takes   int64 // number of writes that a power cut destroys or a fault affects
	after   int   // number of power cuts without an effect before that
	reached faultfs.Counters
}

func (p *fakeDisk) Set(f faultfs.Faults) error {
	p.of.note(fmt.Sprintf("disk %+v", f))
	p.reached.WriteErrors += p.takes
	return nil
}
func (p *fakeDisk) Counters() (faultfs.Counters, error) { return p.reached, nil }
func (p *fakeDisk) PowerCut(_ faultfs.Plan, _ uint64, kill func() error) (faultfs.Loss, error) {
	p.of.note("power cut")
	if p.after--; p.after >= 0 {
		return faultfs.Loss{Cuts: 1}, kill()
	}
	return faultfs.Loss{Cuts: 1, Writes: p.takes}, kill()
}

// TestPowerCutWithoutLossIsRepeated checks that a power cut is repeated until it destroys data.
// After cutsAtMost attempts there is no proof. All nodes must run again afterwards.
func TestPowerCutWithoutLossIsRepeated(t *testing.T) {
	for after, want := range map[int]error{0: nil, 2: nil, cutsAtMost - 1: nil, cutsAtMost: ErrNoProof} {
		target, all := fakeCluster(false)
		target.Disks["n2"] = &fakeDisk{of: all[1], takes: 1, after: after}
		s, err := powerCut(leader)(t.Context(), target, Injection{Shard: 1, Draw: rand.New(rand.NewPCG(1, 1))})
		if !errors.Is(err, want) ||
			strings.Contains(s.Proof, fmt.Sprintf("cut %d took 1 writes", after+1)) != (want == nil) {
			t.Errorf("after %d cuts without effect: proof %q, %v", after, s.Proof, err)
		}
		if _, err := s.Heal(t.Context()); err != nil || all[1].Ready(t.Context()) != nil {
			t.Errorf("healed: %v, %v", err, all[1].calls)
		}
	}
}

// TestDiskFaultWithoutEffectIsNotProved checks that there is no proof if no call met the fault.
func TestDiskFaultWithoutEffectIsNotProved(t *testing.T) {
	for _, n := range append(disks(), lyingDisks()...) {
		target, all := fakeCluster(false)
		for _, p := range all {
			target.Disks[p.id] = &fakeDisk{of: p}
		}
		s, err := n.Inject(t.Context(), target, Injection{Shard: 1, Draw: rand.New(rand.NewPCG(1, 1))})
		if s == nil {
			t.Fatal(err)
		}
		if _, healing := s.Heal(t.Context()); !errors.Is(errors.Join(err, healing), ErrNoProof) {
			t.Errorf("%s: %v, %v", n.Name, err, healing)
		}
	}
}

// TestCutWithoutEffectIsNotProved checks that there is no proof if packets pass a cut, or if nobody
// sent any. The same applies to a slow or lossy link that affected no packets.
func TestCutWithoutEffectIsNotProved(t *testing.T) {
	for _, n := range slices.Concat(partitions(), links(), unplugs()) {
		for _, bad := range []*fakeNetwork{{leaky: true}, {silent: true}} {
			if n.Nodes > 3 || (n.Family != "partition" && bad.leaky) {
				continue
			}
			target, _ := fakeCluster(false)
			target.Network, target.Unplugger = bad, bad
			if _, proof, err := fault(t, n, target); !errors.Is(err, ErrNoProof) {
				t.Errorf("%s: proof %q, %v", n.Name, proof, err)
			}
		}
	}
}

// TestCutThatStaysIsNotHealed checks that packets must pass after healing. One may be lost.
func TestCutThatStaysIsNotHealed(t *testing.T) {
	for stuck, limit := range map[int]time.Duration{1: time.Minute, 1 << 30: 200 * time.Millisecond} {
		target, _ := fakeCluster(false)
		target.Network = &fakeNetwork{stuck: stuck}
		heal, err := cutLinks(t.Context(), target, []netns.Link{{From: "n1", To: "n2"}})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		if proof, err := heal(ctx); (err == nil) != (stuck == 1) || errors.Is(err, ErrNoProof) {
			t.Errorf("%d probes lost: %q, %v", stuck, proof, err)
		}
	}
}

// TestLeaderIsCutOff checks that the leader is isolated from both other nodes in both directions,
// and that these stay connected to each other.
func TestLeaderIsCutOff(t *testing.T) {
	target, _ := fakeCluster(false)
	for _, n := range partitions() {
		if n.Name == "partition-leader" {
			s, proof, err := fault(t, n, target)
			if err != nil || !strings.HasPrefix(proof, "n1-n2 n2-n3: 7 packets") ||
				strings.Join(s.Victims, " ") != "n2" {
				t.Errorf("victims %v, proof %q, %v", s.Victims, proof, err)
			}
		}
	}
}

func fault(t *testing.T, n Nemesis, target *Target) (*Fault, string, error) {
	t.Helper()
	s, err := n.Inject(t.Context(), target, Injection{
		Shard: 1,
		For:   time.Millisecond,
		Draw:  rand.New(rand.NewPCG(1, 1)),
	})
	if err != nil {
		t.Fatalf("%s: %v", n.Name, err)
	}
	proof, err := s.Heal(t.Context())
	return s, s.Proof + proof, err
}

// TestEachNemesisBreaksAndHealsItsVictims checks for each nemesis that it affects exactly its
// victims, that it gives a proof, and that all nodes are ready afterwards.
func TestEachNemesisBreaksAndHealsItsVictims(t *testing.T) {
	for _, n := range List() {
		if n.Family == "slow" {
			continue // it takes real time: TestSlowNodeIsPausedMostOfTheTime
		}
		if n.Nodes > 3 || n.Scope == Layout {
			continue // a split has no victims: TestSplitIsProvedAndWaitsForItsEnd
		}
		t.Run(n.Name, func(t *testing.T) {
			target, all := fakeCluster(false)
			s, proof, err := fault(t, n, target)
			if err != nil || proof == "" {
				t.Errorf("proof %q, %v", proof, err)
			}
			victims := map[string]bool{}
			for _, victim := range s.Victims {
				victims[victim] = true
			}
			for _, p := range all {
				if slices.Contains(n.Needs, OwnNetwork) {
					continue // the fault is in the links: TestLeaderIsCutOff
				}
				if (len(p.calls) > 0) != victims[p.id] {
					t.Errorf("victims %v, and to %s it did %v", s.Victims, p.id, p.calls)
				}
				if err := p.Ready(t.Context()); err != nil {
					t.Errorf("afterwards: %v", err)
				}
			}
			want := map[string]int{
				"kill-all":             3,
				"kill-majority":        2,
				"pause-majority":       2,
				"restart-rolling":      3,
				"mix-pause-kill":       2,
				"mix-kill-pause":       2,
				"mix-reload-kill":      2,
				"mix-hold-kill":        3,
				"link-loss":            3,
				"disk-power-cut-all":   3,
				"disk-lying-power-cut": 3,
				"partition-bridge":     2,
			}[n.Name]
			if len(s.Victims) != max(1, want) {
				t.Errorf("victims %v", s.Victims)
			}
		})
	}
}

// TestKillWithUnreadMessages checks that the leader is paused, resumed, and killed while the
// followers are paused, and that these are resumed. If they do not stop, there is no proof.
func TestKillWithUnreadMessages(t *testing.T) {
	for _, deaf := range []bool{false, true} {
		target, all := fakeCluster(deaf)
		s, err := killWithUnreadMessages(t.Context(), target, Injection{Shard: 1, Draw: rand.New(rand.NewPCG(1, 1))})
		if errors.Is(err, ErrNoProof) != deaf || (err != nil && !deaf) {
			t.Errorf("deaf %v: %v", deaf, err)
		}
		for i, want := range []string{"pause resume", "pause resume kill", "pause resume"} {
			if got := strings.Join(all[i].calls, " "); got != want {
				t.Errorf("deaf %v: to %s it did %q, want %q", deaf, all[i].id, got, want)
			}
		}
		if _, err := s.Heal(t.Context()); err != nil || strings.Join(all[1].calls, " ") != "pause resume kill start" {
			t.Errorf("deaf %v: healed: %v, %v", deaf, all[1].calls, err)
		}
	}
}

// TestPauseWithoutEffectIsNotProved checks that signals without an effect do not count as proof.
func TestPauseWithoutEffectIsNotProved(t *testing.T) {
	for _, n := range append(pauses()[:2:2], slowness()...) {
		target, _ := fakeCluster(true)
		if _, proof, err := fault(t, n, target); !errors.Is(err, ErrNoProof) {
			t.Errorf("%s: proof %q, %v", n.Name, proof, err)
		}
	}
}

// TestFailedRestartIsNotALackOfProof checks that a node that fails to stop or to start again counts
// as a failure of the cluster, not as a lack of proof. It is started again in both cases.
func TestFailedRestartIsNotALackOfProof(t *testing.T) {
	for name, c := range map[string]struct {
		spoil func(*fakeNode)
		calls string
	}{
		"ends badly": {func(p *fakeNode) { p.endsBadly = true }, "terminate start"},
		"stays down": {func(p *fakeNode) { p.staysDown = true }, "terminate start"},
	} {
		target, all := fakeCluster(false)
		c.spoil(all[0])
		fault, err := restart(allNodes)(t.Context(), target, Injection{})
		if fault == nil || !errors.Is(err, ErrBroken) {
			t.Fatalf("%s: %+v, %v", name, fault, err)
		}
		all[0].staysDown = false
		if _, err := fault.Heal(t.Context()); (err == nil) != (name == "ends badly") {
			t.Errorf("%s: healed: %v", name, err)
		}
		if calls := strings.Join(all[0].calls, " "); calls != c.calls {
			t.Errorf("%s: %s", name, calls)
		}
	}
}

// TestFaultsBeyondRaftAreNotCombined checks that faults that Raft does not promise to survive are
// refused together with others, because nobody could tell which one caused a violation.
func TestFaultsBeyondRaftAreNotCombined(t *testing.T) {
	all := List()
	beyondRaft := slices.IndexFunc(all, func(n Nemesis) bool { return n.Beyond != "" })
	if err := refuseMixture(all[beyondRaft : beyondRaft+1]); err != nil {
		t.Error(err)
	}
	err := refuseMixture([]Nemesis{all[0], all[beyondRaft]})
	if err == nil || !strings.Contains(err.Error(), "a run of its own") {
		t.Error(err)
	}
	if err := refuseMixture(all[:2]); err != nil {
		t.Error(err)
	}
}
