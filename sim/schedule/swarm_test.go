package schedule

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"
)

// someFault uses all methods of Drawer.
func someFault(id string, d *Drawer) (Fault, bool) {
	return Fault{ID: id, For: d.Between(time.Millisecond, 10*time.Second), Nodes: d.OneNode(), Bytes: d.Count(1, 1000), Amount: d.Float64(), Mode: d.Of("a", "b"), On: &Event{Kind: "log", Node: d.NodeName(), Count: 1}}, id != "unknown"
}

func classesOf(n int) (ids []string) {
	for i := range n {
		ids = append(ids, fmt.Sprintf("class%02d", i))
	}
	return ids
}

// TestDrawnSchedulesVary: the schedules of many seeds have enough faults, each seed has only some
// kinds, and each kind is frequent enough.
func TestDrawnSchedulesVary(t *testing.T) {
	const seeds = 1000
	d := Defaults{Duration: time.Minute, Lasting: []string{"class03", "class04"}, Classes: append(classesOf(45), "unknown"), Common: []string{"class03", "class04", "class05", "class06"}, Rare: []string{"rare"}}
	having, shapes, lasts, all, atStart := map[string]int{}, map[clusterSize]int{}, 0, 0, 0
	for seed := range uint64(seeds) {
		s := Draw(seed, d, someFault)
		if len(s.Faults) > 40 {
			t.Errorf("seed %d: %d faults in a minute", seed, len(s.Faults))
		}
		shapes[clusterSize{s.Shards, s.Nodes}]++
		seen := map[string]bool{}
		last := Duration(0)
		for _, f := range s.Faults {
			all++
			if f.At == 0 && f.On != nil {
				atStart++
			} else if f.At < Duration(2*time.Second) {
				t.Errorf("seed %d: a fault at %s, before there is a leader", seed, time.Duration(f.At))
			}
			if f.At < last || f.At > s.Duration-Duration(2*time.Second) {
				t.Errorf("seed %d: a fault at %s after one at %s", seed, time.Duration(f.At), time.Duration(last))
			}
			last = f.At
			seen[f.ID] = true
		}
		for id := range seen {
			having[id]++
		}
		outlasts := func(f Fault) bool {
			return f.At >= s.Duration-Duration(4*time.Second) && f.For >= Duration(10*time.Second)
		}
		if i := slices.IndexFunc(s.Faults, func(f Fault) bool { return outlasts(f) && slices.Contains(d.Lasting, f.ID) }); s.Core && i >= 0 {
			lasts++
		}
	}
	if atStart < all/8 || atStart > all/5 { // every fault of someFault waits for an event
		t.Errorf("%d of %d faults begin when the nodes start for the first time", atStart, all)
	}
	if lasts < seeds/5 { // half of the seeds have Core, and most of these one of the two classes
		t.Errorf("in %d of %d schedules a fault outlasts the others", lasts, seeds)
	}
	if len(shapes) != 3 || shapes[clusterSize{2, 3}] < seeds/32 || shapes[clusterSize{3, 3}] < seeds/64 || shapes[clusterSize{1, 3}] < seeds/8 {
		t.Errorf("shapes of clusters: %v", shapes)
	}
	if s := Draw(1, Defaults{Shards: 3, Nodes: 1}, someFault); s.Shards != 3 || s.Nodes != 1 {
		t.Errorf("asked for 3 shards on 1 node, drew %d on %d", s.Shards, s.Nodes)
	}
	for _, id := range classesOf(45) {
		if having[id] < seeds/20 {
			t.Errorf("%s is in %d of %d schedules, want 5 %% at least", id, having[id], seeds)
		}
	}
	for _, id := range d.Common {
		if having[id] < seeds/2 || having[id] > 3*seeds/4 {
			t.Errorf("%s is common and in %d of %d schedules", id, having[id], seeds)
		}
	}
	if having["rare"] < seeds/20 || having["rare"] > seeds/4 || having["unknown"] > 0 {
		t.Errorf("rare faults are in %d schedules, unknown ones in %d", having["rare"], having["unknown"])
	}
}

func TestDrawIsRepeatable(t *testing.T) {
	d := Defaults{Classes: classesOf(10), Shards: 2, Nodes: 5}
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

func TestEverySeedGrowsIfAsked(t *testing.T) {
	grow := func(*Drawer) []Fault { return []Fault{{ID: "split"}} }
	for seed := range uint64(50) {
		s := Draw(seed, Defaults{Grow: grow, AlwaysGrow: true}, someFault)
		if len(s.Faults) != 1 || s.Spares == 0 {
			t.Errorf("seed %d: %+v", seed, s)
		}
	}
}

func TestDrawnNodesExist(t *testing.T) {
	for seed := range uint64(200) {
		s := Draw(seed, Defaults{Shards: 1 + int(seed%3), Nodes: 1 + 2*int(seed%3)}, someFault)
		Draw(seed, Defaults{Classes: []string{"x"}, All: true, Shards: s.Shards, Nodes: s.Nodes}, func(_ string, d *Drawer) (Fault, bool) {
			all := s.Nodes
			if n := len(d.SomeNodes()); n < 1 || n >= all && all > 1 {
				t.Errorf("some nodes: %d of %d", n, all)
			}
			if pair := d.Pair(); len(pair) != min(2, all) || len(pair) == 2 && pair[0] == pair[1] {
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

// TestSomeClustersGrow: a quarter of the seeds have the faults of Defaults.Grow, and all others are
// the same as without them.
func TestSomeClustersGrow(t *testing.T) {
	plain, grows := Defaults{Classes: classesOf(10)}, Defaults{Classes: classesOf(10), Grow: func(d *Drawer) []Fault {
		d.Schedule.Spares = 1
		return []Fault{{ID: "split", At: Duration(time.Second)}}
	}}
	count := 0
	for seed := range uint64(400) {
		a, b := Draw(seed, plain, someFault), Draw(seed, grows, someFault)
		if b.Spares == 0 {
			if !reflect.DeepEqual(a, b) {
				t.Errorf("seed %d differs without growth", seed)
			}
			continue
		}
		count++
		if i := slices.IndexFunc(b.Faults, func(f Fault) bool { return f.ID == "split" }); len(b.Faults) != len(a.Faults)+1 || i > 0 && b.Faults[i-1].At > b.Faults[i].At {
			t.Errorf("seed %d: the split is at %d of %d faults", seed, i, len(b.Faults))
		}
	}
	if count < 80 || count > 120 {
		t.Errorf("%d of 400 grow", count)
	}
}
