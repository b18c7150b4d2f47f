package nemesis

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestScheduleIsDrawnFromTheSeed(t *testing.T) {
	one, _ := Draw(7, 5*time.Minute, 3, List())
	again, _ := Draw(7, 5*time.Minute, 3, List())
	other, _ := Draw(8, 5*time.Minute, 3, List())
	if !reflect.DeepEqual(one, again) {
		t.Error("the same seed gives another schedule")
	}
	if reflect.DeepEqual(one.Faults, other.Faults) {
		t.Error("another seed gives the same schedule")
	}
	var text bytes.Buffer
	err := one.Write(&text)
	if err != nil || !bytes.Contains(text.Bytes(), []byte(`"nemesis": "`+one.Faults[0].Nemesis+`"`)) {
		t.Errorf("%v: %s", err, &text)
	}
}

// TestEveryNemesisHasItsTurn checks that no nemesis is repeated before each was used once, if there
// is enough time.
func TestEveryNemesisHasItsTurn(t *testing.T) {
	for seed := range uint64(50) {
		s, noTime := Draw(seed, 7*time.Minute, 3, List())
		if len(noTime) > 0 {
			t.Errorf("seed %d: no time for %v in seven minutes", seed, noTime)
		}
		var first []string
		for _, p := range s.Faults[:len(List())] {
			first = append(first, p.Nemesis)
		}
		slices.Sort(first)
		if len(slices.Compact(first)) != len(List()) {
			t.Errorf("seed %d: one came again before all had come: %v", seed, first)
		}
	}
}

func TestFaultsEndWithinTheTime(t *testing.T) {
	byName := map[string]Nemesis{}
	for _, n := range List() {
		byName[n.Name] = n
	}
	during := 0
	for seed := range uint64(200) {
		const d = 40 * time.Second
		s, _ := Draw(seed, d, 3, List())
		for i, p := range s.Faults {
			n := byName[p.Nemesis]
			at := time.Duration(p.At)
			if at < firstFaultAt || at+time.Duration(p.For)+n.Lasts > d+100*time.Millisecond {
				t.Errorf("seed %d: %s is not within %s", seed, p, d)
			}
			if n.NoShard != (p.Shard < 0) || p.Shard > 2 {
				t.Errorf("seed %d: %s", seed, p)
			}
			if i == 0 || p.At >= s.Faults[i-1].At+s.Faults[i-1].For {
				continue
			}
			during++
			if n.Scope.Collides(byName[s.Faults[i-1].Nemesis].Scope) {
				t.Errorf("seed %d: %s is to come during %s", seed, p, s.Faults[i-1])
			}
		}
	}
	if during == 0 {
		t.Error("no fault ever comes during another")
	}
}

func TestNemesesWithoutTimeAreNamed(t *testing.T) {
	s, noTime := Draw(1, 5*time.Second, 3, restarts())
	if len(s.Faults) != 0 || len(noTime) != 2 {
		t.Errorf("in five seconds: %v, no time for %v", s.Faults, noTime)
	}
	if s, noTime := Draw(1, time.Minute, 3, nil); len(s.Faults) != 0 || len(noTime) != 0 {
		t.Errorf("of none: %v, %v", s, noTime)
	}
}

func TestFaultsCollideByScope(t *testing.T) {
	for _, c := range []struct {
		a, b Scope
		want bool
	}{
		{AtNodes, AtNodes, true},
		{AtNodes, Front, false},
		{Front, AtNodes, false},
		{Front, Front, true},
		{Whole, AtNodes, true},
		{Front, Whole, true},
		{Whole, Whole, true},
	} {
		if got := c.a.Collides(c.b); got != c.want {
			t.Errorf("%s and %s: %v", c.a, c.b, got)
		}
	}
}

// TestSingleFaultsDoNotOverlap checks that every single fault occurs once with each of its roles
// before any is repeated, that each is held long enough, and that they do not overlap.
func TestSingleFaultsDoNotOverlap(t *testing.T) {
	kinds := 0
	for _, n := range List() {
		kinds += len(n.Single)
	}
	s, noTime := DrawSingles(3, 10*time.Minute, 3, List())
	again, _ := DrawSingles(3, 10*time.Minute, 3, List())
	other, _ := DrawSingles(4, 10*time.Minute, 3, List())
	if !s.OneAtATime || len(noTime) > 0 || len(s.Faults) < 2*kinds || !reflect.DeepEqual(s, again) ||
		reflect.DeepEqual(s.Faults, other.Faults) {
		t.Fatalf("%d faults of %d kinds, no time for %v", len(s.Faults), kinds, noTime)
	}
	type kind struct {
		name string
		aim  Role
	}
	seen := map[kind]int{}
	for i, p := range s.Faults {
		seen[kind{p.Nemesis, p.Aim}]++
		if round := i/kinds + 1; seen[kind{p.Nemesis, p.Aim}] > round {
			t.Errorf("%s comes for the %d. time in round %d", p, seen[kind{p.Nemesis, p.Aim}], round)
		}
		if p.Aim == Leader && time.Duration(p.For) < 4*time.Second {
			t.Errorf("%s: its healing may end what it caused", p)
		}
		if i > 0 && p.At < s.Faults[i-1].At+s.Faults[i-1].For {
			t.Errorf("%s comes during %s", p, s.Faults[i-1])
		}
	}
	if len(seen) != kinds {
		t.Errorf("%d kinds were injected, of %d", len(seen), kinds)
	}
	if _, noTime := DrawSingles(3, time.Minute, 3, List()); len(noTime) == 0 {
		t.Error("a minute has time for all")
	}
}

// TestVictimHasTheRoleOfTheSchedule uses clusters in which n2 leads shard 1.
func TestVictimHasTheRoleOfTheSchedule(t *testing.T) {
	for _, n := range List() {
		for _, role := range n.Single {
			for seed := range uint64(10) {
				if role == Either || (n.Family == "slow" && seed > 0) { // its beat is real time
					continue
				}
				target, _ := fakeCluster(false)
				s, err := n.Inject(t.Context(), target, Injection{
					Shard: 1,
					Aim:   role,
					For:   time.Millisecond,
					Draw:  rand.New(rand.NewPCG(seed, 1)),
				})
				if err != nil {
					t.Fatalf("%s: %v", n.Name, err)
				}
				if slices.Contains(s.Victims, "n2") != (role == Leader) {
					t.Errorf("%s at a %s, seed %d: victims %v", n.Name, role, seed, s.Victims)
				}
				if _, err := s.Heal(t.Context()); err != nil && n.Family != "slow" {
					t.Errorf("%s: %v", n.Name, err)
				}
			}
		}
	}
}

// TestSinglesLeaveOutWithAReason checks a run without HAProxy, and that "single" cannot be combined
// with other names.
func TestSinglesLeaveOutWithAReason(t *testing.T) {
	chosen, leftOut, err := Environment{Nodes: 3}.Select(Singles)
	if err != nil || leftOut["router-kill"] == "" || !slices.Contains(names(chosen), "kill-leader") ||
		slices.Contains(names(chosen), "kill-majority") {
		t.Errorf("%v, left out %v, %v", names(chosen), leftOut, err)
	}
	if _, _, err := (Environment{}).Select("single,kill-all"); err == nil {
		t.Error("single with others was not refused")
	}
}

// TestFaultsInAShardHitItsReplicas checks that no node without a replica of the shard is a victim.
// Faults of the network affect all nodes.
func TestFaultsInAShardHitItsReplicas(t *testing.T) {
	for _, n := range List() {
		if n.Scope != AtNodes || n.NoShard || n.Family == "slow" || slices.Contains(n.Needs, OwnNetwork) {
			continue
		}
		for seed := range uint64(10) {
			synctest.Test(t, func(t *testing.T) {
				target, _ := fakeCluster(false)
				s, err := n.Inject(t.Context(), target, Injection{
					Shard: 0,
					For:   time.Millisecond,
					Draw:  rand.New(rand.NewPCG(seed, 1)),
				})
				if err != nil || slices.Contains(s.Victims, "n3") {
					t.Errorf("%s, seed %d: %+v, %v", n.Name, seed, s, err)
				}
			})
		}
	}
}
