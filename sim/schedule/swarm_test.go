package schedule

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/workload"
)

// someFault uses all methods of Drawer.
func someFault(id string, d *Drawer) (Fault, bool) {
	return Fault{
		ID:     id,
		For:    d.Between(time.Millisecond, 10*time.Second),
		Nodes:  d.OneNode(),
		Bytes:  d.Count(1, 1000),
		Amount: d.Float64(),
		Mode:   d.Of("a", "b"),
		On:     &Event{Kind: "log", Node: d.NodeName(), Count: 1},
	}, id != "unknown"
}

func classesOf(n int) (ids []string) {
	for i := range n {
		ids = append(ids, fmt.Sprintf("class%02d", i))
	}
	return ids
}

// TestDrawnFaultsVaryAndFitTheRun: each class is frequent enough, some seeds have no fault, and no
// fault takes half of a run.
func TestDrawnFaultsVaryAndFitTheRun(t *testing.T) {
	const seeds = 1000
	d := Defaults{Classes: append(classesOf(45), "unknown"), Common: []string{"common"}, Rare: []string{"rare"}}
	count := map[string]int{}
	for seed := range uint64(seeds) {
		s := Draw(seed, d, someFault)
		if len(s.Faults) == 0 {
			count["none"]++
		}
		for i, f := range s.Faults {
			count[f.ID]++
			if f.For > s.Duration/2 || f.At >= s.Duration || (i > 0 && f.At < s.Faults[i-1].At) {
				t.Errorf("seed %d of %s: fault %d is %+v", seed, s.Duration, i, f)
			}
		}
	}
	for _, id := range append(classesOf(45), "rare", "none") {
		if count[id] < seeds/40 || count[id] >= count["common"] {
			t.Errorf("%s occurs %d times in %d seeds, the common class %d times", id, count[id], seeds, count["common"])
		}
	}
	if count["unknown"] > 0 {
		t.Error("an unknown class was drawn")
	}
}

func TestDrawIsRepeatable(t *testing.T) {
	d := Defaults{Classes: classesOf(10), All: true, Shards: 2, Nodes: 5}
	a, b, other := Draw(7, d, someFault), Draw(7, d, someFault), Draw(8, d, someFault)
	if !reflect.DeepEqual(a, b) || reflect.DeepEqual(a.Faults, other.Faults) {
		t.Error("a seed gives two schedules, or two seeds give one")
	}
}

func TestScheduleIsReadAsWritten(t *testing.T) {
	for seed := range uint64(50) {
		s := Draw(seed, Defaults{Classes: classesOf(10), All: true}, someFault)
		var b bytes.Buffer
		if err := s.Write(&b); err != nil {
			t.Fatal(err)
		}
		text := b.String()
		got, err := Read(&b)
		if err != nil || !reflect.DeepEqual(got, s) {
			t.Fatalf("%v: read %+v, want %+v, from %s", err, got, s, text)
		}
	}
	for _, text := range []string{`{"version":1}`, `{"version":3,"fautls":[]}`, `{"version":3,"duration":"1x"}`, ``} {
		if _, err := Read(bytes.NewBufferString(text)); err == nil {
			t.Errorf("%s was read", text)
		}
	}
}

func TestDrawnNodesExist(t *testing.T) {
	for seed := range uint64(200) {
		s := Draw(seed, Defaults{Shards: 1 + int(seed%3), Nodes: 1 + 2*int(seed%3)}, someFault)
		Draw(seed, Defaults{Classes: []string{"x"}, All: true, Shards: s.Shards, Nodes: s.Nodes},
			func(_ string, d *Drawer) (Fault, bool) {
				all := s.Nodes
				if n := len(d.SomeNodes()); n < 1 || (n >= all && all > 1) {
					t.Errorf("some nodes: %d of %d", n, all)
				}
				if pair := d.Pair(); len(pair) != min(2, all) || (len(pair) == 2 && pair[0] == pair[1]) {
					t.Errorf("pair: %v", pair)
				}
				if n := d.Count(5, 10); n < 5 || n > 10 {
					t.Errorf("count: %d", n)
				}
				return Fault{}, false
			})
	}
}

// TestMajorityHasNoRepeats: ShardOrMajority returns both, and a majority has different nodes.
func TestMajorityHasNoRepeats(t *testing.T) {
	for _, all := range []int{1, 3, 5} {
		d, whole, some := &Drawer{rand.New(rand.NewPCG(1, 1)), &Schedule{Shards: 2, Nodes: all}}, 0, 0
		for range 100 {
			nodes := d.ShardOrMajority()
			if nodes[0] == "shard:0" || nodes[0] == "shard:1" {
				whole += len(nodes)
				continue
			}
			some++
			slices.Sort(nodes)
			if len(slices.Compact(nodes)) != all/2+1 {
				t.Fatalf("of %d nodes: %q", all, nodes)
			}
		}
		if whole < 30 || some < 30 || whole+some != 100 {
			t.Errorf("of %d nodes: %d whole shards, %d majorities", all, whole, some)
		}
	}
}

// TestEachFeatureIsInTheFirstSeeds: a search of five CPU minutes has about 100 seeds.
func TestEachFeatureIsInTheFirstSeeds(t *testing.T) {
	seeds := map[string]int{}
	for seed := range uint64(100) {
		for _, name := range Draw(seed, Defaults{}, someFault).Workload.Features {
			seeds[name]++
		}
	}
	for _, f := range workload.Features() {
		if n := seeds[f.Name]; n == 0 || n > 50 {
			t.Errorf("%s is in %d of 100 seeds", f.Name, n)
		}
	}
}

func TestGivenFeaturesAreInEverySeed(t *testing.T) {
	want := []string{"locks", "restore"}
	for seed := range uint64(20) {
		if got := Draw(seed, Defaults{Features: want}, someFault).Workload.Features; !slices.Equal(got, want) {
			t.Errorf("seed %d has %q, want %q", seed, got, want)
		}
	}
}
