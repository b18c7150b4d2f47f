package nemesis

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// TestSingleFaultsDoNotOverlap checks that every single fault occurs once with each of its roles
// before any is repeated, that each is held long enough, and that they do not overlap.
func TestSingleFaultsDoNotOverlap(t *testing.T) {
	kinds := 0
	for _, n := range List() {
		kinds += len(n.Single)
	}
	s, noRoom := DrawSingles(3, 10*time.Minute, 3, List())
	again, _ := DrawSingles(3, 10*time.Minute, 3, List())
	other, _ := DrawSingles(4, 10*time.Minute, 3, List())
	if !s.OneAtATime || len(noRoom) > 0 || len(s.Faults) < 2*kinds || !reflect.DeepEqual(s, again) || reflect.DeepEqual(s.Faults, other.Faults) {
		t.Fatalf("%d faults of %d kinds, no room for %v", len(s.Faults), kinds, noRoom)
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
	if _, noRoom := DrawSingles(3, time.Minute, 3, List()); len(noRoom) == 0 {
		t.Error("a minute has room for all")
	}
}

// TestVictimHasTheRoleOfTheSchedule uses clusters in which n2 leads shard 1.
func TestVictimHasTheRoleOfTheSchedule(t *testing.T) {
	for _, n := range List() {
		for _, role := range n.Single {
			for seed := range uint64(10) {
				if role == Either || n.Family == "slow" && seed > 0 { // its beat is real time
					continue
				}
				target, _ := fakeCluster(false)
				s, err := n.Inject(t.Context(), target, Injection{Shard: 1, Aim: role, For: time.Millisecond, Draw: rand.New(rand.NewPCG(seed, 1))})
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
	if err != nil || leftOut["router-kill"] == "" || !slices.Contains(names(chosen), "kill-leader") || slices.Contains(names(chosen), "kill-majority") {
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
				s, err := n.Inject(t.Context(), target, Injection{Shard: 0, For: time.Millisecond, Draw: rand.New(rand.NewPCG(seed, 1))})
				if err != nil || slices.Contains(s.Victims, "n3") {
					t.Errorf("%s, seed %d: %+v, %v", n.Name, seed, s, err)
				}
			})
		}
	}
}
