//go:build integration

package faults

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim/schedule"
)

// contextOfAllTests is for objects that several tests share.
var contextOfAllTests = context.Background()

// observation is a fault and the effect that the VMs must notice.
type observation struct {
	fault schedule.Fault
	check func(t *testing.T, p *probed)
}

const begin = 3 * time.Second // of every fault in these tests

// TestEveryFaultIsSeen applies each fault to a cluster of probes. The probes must notice its
// effect, and everything must work again afterwards.
func TestEveryFaultIsSeen(t *testing.T) {
	observations := map[string]observation{}
	for _, family := range []map[string]observation{
		crashObservations(), processObservations(), clockObservations(), cutObservations(), linkObservations(),
		diskObservations(), damageObservations(), operationObservations(), eventObservations(),
	} {
		maps.Copy(observations, family)
	}
	for id := range observations {
		if _, ok := classes()[id]; !ok {
			t.Errorf("no class %q", id)
		}
	}
	for _, c := range Classes() {
		if c.ID == lateMessage || c.ID == lostMessage {
			continue // probes have no protocols: see TestFaultsHitStepsOfProtocols
		}
		t.Run(c.ID, func(t *testing.T) {
			t.Parallel()
			s, ok := observations[c.ID]
			if !ok {
				t.Fatal("nobody says how this class looks from inside")
			}
			s.run(t, c.ID)
		})
	}
}

// run runs the probes with one fault of the class.
func (s observation) run(t *testing.T, id string) {
	t.Helper()
	if s.fault.At == 0 {
		s.fault.At = schedule.Duration(begin)
	}
	s.fault.ID = id
	p := probe(t, s.fault)
	if p.Fired[id] == 0 {
		t.Error("had no effect")
	}
	s.check(t, p)
	p.healthy()
	p.plain()
	p.drawn(id)
}

// drawn checks that the report has the fault, as a window if it lasted.
func (p *probed) drawn(id string) {
	i := slices.IndexFunc(p.Journal.Annotations, func(a lin.Annotation) bool {
		return a.Kind == "fault" && strings.HasPrefix(a.Text, id)
	})
	if i < 0 {
		p.t.Errorf("no annotation of it in %+v", p.Journal.Annotations)
		return
	}
	moment := slices.Contains([]string{"clock-jump", "stale-connection", "new-node", "lost-node"}, id)
	if a := p.Journal.Annotations[i]; !moment && a.End-a.Start < int64(p.Schedule.Faults[0].For)/2 {
		p.t.Errorf("its window is %s, it lasts for %s",
			time.Duration(a.End-a.Start), time.Duration(p.Schedule.Faults[0].For))
	}
}

// TestDrawnFaultsTakeEffectRepeatably: each fault, with values from a seed, has an effect, causes
// no failure, and is the same when it is repeated.
func TestDrawnFaultsTakeEffectRepeatably(t *testing.T) {
	// a probe must run from the start
	oneCluster := slices.DeleteFunc(ClassesOf(Tolerated), func(id string) bool { return id == "new-node" })
	for batch := range slices.Chunk(oneCluster, 8) {
		t.Run(strings.Join(batch, " "), func(t *testing.T) {
			t.Parallel()
			s := schedule.Draw(7, schedule.Defaults{Duration: probeFor, Classes: batch, All: true}, DrawFault)
			p := probe(t, s.Faults...)
			p.healthy()
			p.plain()
			again := probe(t, s.Faults...)
			if p.Journal.Trace.Sum() != again.Journal.Trace.Sum() || !maps.Equal(p.Fired, again.Fired) {
				t.Errorf("the same schedule gave different runs: %v, then %v", p.Fired, again.Fired)
			}
		})
	}
}

// TestFaultRepeatsAtLaterEvents: a fault with Again also happens at later events, each time one
// step later after the first of the two events.
func TestFaultRepeatsAtLaterEvents(t *testing.T) {
	on := &schedule.Event{
		Kind:  "write",
		Node:  "n2",
		Match: "raft.db",
		Count: 5,
		Then:  &schedule.Event{Kind: "sync", Match: "raft.db", Count: 1},
	}
	p := probe(t, schedule.Fault{
		ID:    "crash-on-event",
		At:    schedule.Duration(begin),
		On:    on,
		Again: 2,
		For:   second / 2,
		Mode:  "kill",
	})
	starts := p.starts("n2")
	if len(starts) != 4 || p.Fired["crash-on-event"] != 3 {
		t.Fatalf("%d starts, want 4", len(starts))
	}
	before := begin
	for i, s := range starts[1:] {
		if syncs := len(p.of("n2", "disk", before, s.at)); syncs != 4+i {
			// the last one kills the process, so the call does not return
			t.Errorf("process %d: %d syncs returned, want %d", i+1, syncs, 4+i)
		}
		before = s.at
	}
	p.healthy()
	p.plain()
}

// plain checks that no rule of a fault is left.
func (p *probed) plain() {
	if n := len(p.Rules.Links) + len(p.Rules.Disks) + len(p.Rules.CPUs) + len(p.Rules.Clocks) + len(p.active); n > 0 {
		p.t.Errorf("%d rules are still in force", n)
	}
	if p.Network.Holding() {
		p.t.Error("a connection is still held")
	}
	for link, c := range p.Rules.PlainLinks {
		if got := p.Network.Link(link[0], link[1]).Conditions(); got != c {
			p.t.Errorf("link %s to %s is %+v, want %+v", link[0].Name, link[1].Name, got, c)
		}
	}
	for _, n := range p.Topology.Nodes {
		if n.Disk.Capacity != 0 || n.Clock.Rate() != 1 || n.Host.Refuse || (n.Up && n.VM.Paused()) {
			p.t.Errorf("%s: capacity %d, rate %v, refuses %t", n.Name, n.Disk.Capacity, n.Clock.Rate(), n.Host.Refuse)
		}
		if !n.Broken && (n.DownCount != 0 || n.PauseCount != 0 || !n.Up) {
			p.t.Errorf("%s: held %d times, paused %d times, up %t", n.Name, n.DownCount, n.PauseCount, n.Up)
		}
	}
}

// during are a node's lines while the fault lasts.
func (p *probed) during(who, word string) []seen {
	f := p.Schedule.Faults[0]
	return p.of(who, word, time.Duration(f.At), time.Duration(f.At+f.For))
}

func (p *probed) before(who, word string) []seen {
	return p.of(who, word, 0, time.Duration(p.Schedule.Faults[0].At))
}

func (p *probed) after(who, word string) []seen {
	f := p.Schedule.Faults[0]
	return p.of(who, word, time.Duration(f.At+f.For), p.Timeline.Elapsed())
}

// most is the greatest number at the word of the lines.
func most(list []seen, word int) (n int64) {
	for _, l := range list {
		n = max(n, l.number(word))
	}
	return n
}

func want(t *testing.T, ok bool, format string, args ...any) {
	t.Helper()
	if !ok {
		t.Errorf(format, args...)
	}
}

// starts are what each process of the node found.
func (p *probed) starts(who string) []seen { return p.of(who, "found", 0, p.Timeline.Elapsed()) }

func crashObservations() map[string]observation {
	lost := func(t *testing.T, p *probed) {
		starts := p.starts("n2")
		if len(starts) != 2 {
			t.Fatalf("%d starts, want 2", len(starts))
		}
		acknowledged := most(p.before("n2", "disk"), 1)
		want(t, starts[1].number(1) >= acknowledged && starts[1].number(1) <= acknowledged+1,
			"%d synced blocks found, %d were acknowledged", starts[1].number(1), acknowledged)
		written := most(p.before("n2", "unsynced"), 1)
		want(t, starts[1].number(2) < written, "%d of %d unsynced blocks found, want fewer",
			starts[1].number(2), written)
	}
	everybody := func(t *testing.T, p *probed) {
		for _, n := range p.Topology.Nodes {
			want(t, len(p.starts(n.Name)) == 2, "%s started %d times, want 2", n.Name, len(p.starts(n.Name)))
		}
		want(t, len(p.during("", "beat")) <= 3, "somebody beats")
	}
	return map[string]observation{
		"kill": {schedule.Fault{Nodes: []string{"n2"}, For: 2 * second}, func(t *testing.T, p *probed) {
			starts := p.starts("n2")
			if len(starts) != 2 {
				t.Fatalf("%d starts, want 2", len(starts))
			}
			written := most(p.before("n2", "unsynced"), 1)
			want(t, starts[1].number(2) >= written && starts[1].number(2) <= written+1,
				"%d of %d unsynced blocks found, want all", starts[1].number(2), written)
			want(t, len(p.during("n2", "beat")) <= 1, "it beats")
			want(t, count(p.during("n1", "ping"), "n2", "refused") > 5, "peers are not refused")
		}},
		"power": {schedule.Fault{Nodes: []string{"n2"}, For: 2 * second}, func(t *testing.T, p *probed) {
			lost(t, p)
			want(t, count(p.during("n1", "ping"), "n2", "refused") == 0, "a VM without power answers")
		}},
		"power-shard":   {schedule.Fault{Nodes: []string{"shard:0"}, For: second}, everybody},
		"power-cluster": {schedule.Fault{Nodes: []string{"all"}, For: second}, everybody},
		"crash-on-event": {
			schedule.Fault{
				On:   &schedule.Event{Kind: "sync", Node: "n2", Match: "raft.db", Count: 10},
				Mode: "power",
				For:  second,
			},
			func(t *testing.T, p *probed) {
				starts := p.starts("n2")
				if len(starts) != 2 {
					t.Fatalf("%d starts, want 2", len(starts))
				}
				syncs := len(p.of("n2", "disk", begin, starts[1].at))
				want(t, syncs == 9, "%d syncs returned before the crash at the tenth", syncs)
				want(t, starts[1].number(1) == most(p.of("n2", "disk", 0, starts[1].at), 1)+1,
					"the tenth sync did not reach the disk")
			},
		},
		"torn-frame": {
			schedule.Fault{On: &schedule.Event{Kind: "write", Node: "n2", Match: "unsynced", Count: 3}, For: second},
			func(t *testing.T, p *probed) {
				found := p.of("n2", "torn", begin, p.Timeline.Elapsed())
				want(t, len(found) == 1 && found[0].number(1) > 0 &&
					found[0].number(2) == 0, "torn and whole writes: %v, want only torn ones", found)
			},
		},
		"late-start": {schedule.Fault{At: 1, Nodes: []string{"n2"}, For: 4 * second}, func(t *testing.T, p *probed) {
			starts := p.starts("n2")
			want(t, len(starts) == 1 && starts[0].at >= 4*time.Second, "started: %v", starts)
			want(t, len(p.starts("n1")) == 1 && p.starts("n1")[0].at < time.Second, "another node is late, too")
		}},
		"crash-loop": {
			schedule.Fault{Nodes: []string{"n2"}, For: 7 * second, Mode: "kill"},
			func(t *testing.T, p *probed) {
				want(t, len(p.starts("n2")) >= 3, "%d starts, want 3 at least", len(p.starts("n2")))
			},
		},
		"crash-in-recovery": {
			schedule.Fault{Nodes: []string{"n2"}, For: 2 * second, Mode: "power", Bytes: 2},
			func(t *testing.T, p *probed) {
				startCount := p.Topology.Node("n2").StartCount
				want(t, startCount == 3 && len(p.starts("n2")) == 2, "%d starts, %d of them successful, want 3 and 2",
					startCount, len(p.starts("n2")))
			},
		},
	}
}

func processObservations() map[string]observation {
	paused := func(t *testing.T, p *probed, who string) {
		f := p.Schedule.Faults[0]
		want(t, len(p.of(who, "beat", time.Duration(f.At)+200*time.Millisecond, time.Duration(f.At+f.For))) == 0,
			"%s beats", who)
		slept := time.Duration(most(p.of(who, "beat", 0, p.Timeline.Elapsed()), 3)) * time.Microsecond
		want(t, slept > time.Duration(f.For)-200*time.Millisecond, "%s slept %s at most: its clock stood", who, slept)
		want(t, len(p.starts(who)) == 1, "%s started anew", who)
	}
	beats := func(of []seen) int64 { return most(of, 3) }
	return map[string]observation{
		"pause": {
			schedule.Fault{Nodes: []string{"n2"}, For: 3 * second},
			func(t *testing.T, p *probed) { paused(t, p, "n2") },
		},
		"pause-leader": {
			schedule.Fault{
				At:  1,
				On:  &schedule.Event{Kind: "log", Match: "leads the shard", Count: 1},
				For: 2 * second,
			},
			func(t *testing.T, p *probed) {
				list := p.of("n1", "beat", 0, p.Timeline.Elapsed())
				want(t, len(list) > 0 && list[0].at > 2*time.Second, "it beats right after it was elected")
			},
		},
		"slow-cpu": {
			schedule.Fault{Nodes: []string{"n2"}, For: 3 * second, Amount: 150},
			func(t *testing.T, p *probed) {
				before, during := beats(p.before("n2", "beat")), beats(p.during("n2", "beat"))
				want(t, during > before+1000, "as fast as ever: a beat took %d us, before that %d", during, before)
			},
		},
		"late-timers": {
			schedule.Fault{Nodes: []string{"n2"}, For: 3 * second, Amount: 0.2},
			func(t *testing.T, p *probed) {
				want(t, beats(p.before("n2", "beat")) < 103_000 &&
					beats(p.during("n2", "beat")) > 110_000, "timers are in time: %d us", beats(p.during("n2", "beat")))
			},
		},
		"starve": {
			schedule.Fault{Nodes: []string{"n2"}, For: 4 * second, Amount: 1, Mode: "newest"},
			func(t *testing.T, p *probed) {
				orders := func(list []seen) int {
					different := map[string]bool{}
					for _, l := range list {
						different[l.text(1)] = true
					}
					return len(different)
				}
				want(t, orders(p.before("n2", "order")) > 6, "%d different orders without",
					orders(p.before("n2", "order")))
				want(t, orders(p.during("n2", "order")) <= 3, "%d different orders", orders(p.during("n2", "order")))
			},
		},
	}
}

func eventObservations() map[string]observation {
	return map[string]observation{
		"error-on-event": {
			schedule.Fault{
				On:   &schedule.Event{Kind: "sync", Node: "n2", Match: "raft.db", Count: 10},
				Mode: "write",
				For:  second,
			},
			func(t *testing.T, p *probed) {
				all := p.of("n2", "disk", begin, p.Timeline.Elapsed())
				failed := count(all, "I/O error")
				want(t, failed >= 5 && failed <= 40, "%d of %d writes failed", failed, len(all))
				for i, l := range all {
					if strings.Contains(strings.Join(l.what, " "), "I/O error") {
						want(t, i >= 9 && i <= 11, "the first that failed is number %d", i+1)
						break
					}
				}
				want(t, count(p.of("n1", "disk", 0, p.Timeline.Elapsed()), "I/O error") == 0, "on another disk too")
			},
		},
		"stall-on-event": {
			schedule.Fault{
				On:     &schedule.Event{Kind: "write", Node: "n2", Match: "raft.db", Count: 10},
				For:    4 * second,
				Amount: 4,
				Mode:   "sync",
			},
			func(t *testing.T, p *probed) {
				all := p.of("n2", "disk", begin, p.Timeline.Elapsed())
				want(t, (len(all) > 10 && all[9].number(2) > 3900) ||
					all[10].number(2) > 3900, "the tenth sync or the one after it took no 4 s")
				want(t, most(all, 2) < 4100, "one took %d ms", most(all, 2))
				want(t, most(p.of("n2", "beat", 0, p.Timeline.Elapsed()), 3) < 103_000,
					"a beat took %d us while the disk hung", most(p.of("n2", "beat", 0, p.Timeline.Elapsed()), 3))
			},
		},
		"cut-on-event": {
			schedule.Fault{
				On:   &schedule.Event{Kind: "sync", Node: "n2", Match: "raft.db", Count: 10},
				Mode: "both",
				For:  4 * second,
			},
			apart("12", "23"),
		},
		"transfer-cut": {
			schedule.Fault{Nodes: []string{"n2"}, Mode: "0", For: 4 * second, Amount: 0.3}, apart("12", "23"),
		},
		"transfer-lag": {
			schedule.Fault{Nodes: []string{"n2"}, Mode: "0", For: 4 * second, Amount: 0.2},
			func(t *testing.T, p *probed) {
				want(t, most(p.before("n2", "ping"), 2) < 10, "a ping takes %d ms without the fault",
					most(p.before("n2", "ping"), 2))
				late := most(p.during("n2", "ping"), 2)
				want(t, late >= 200 && late < 390, "a ping takes %d ms at most, with one way late by 200", late)
				want(t, most(p.during("n1", "ping"), 2) >= 200, "what it hears is not late")
			},
		},
		"late-snapshot": {
			schedule.Fault{Nodes: []string{"follower:0"}, For: 8 * second, Amount: 2},
			func(t *testing.T, p *probed) {
				want(t,
					count(p.during("n1", "ping"), "n2", "timeout")+count(p.during("n2", "ping"), "n1", "timeout") > 0,
					"no connection is held")
			},
		},
	}
}

func operationObservations() map[string]observation {
	stops := func(t *testing.T, p *probed, who ...string) {
		for _, n := range who {
			stopped := p.of(n, "stopping", 0, p.Timeline.Elapsed())
			want(t, len(stopped) == 1 &&
				len(p.starts(n)) == 2, "%s stopped %d times and started %d times", n, len(stopped), len(p.starts(n)))
		}
	}
	nothing := func(*testing.T, *probed) {} // the fault counts when the reply has arrived
	return map[string]observation{
		"transfer-leader": {schedule.Fault{Mode: "0", For: 2 * second}, nothing},
		"snapshot":        {schedule.Fault{Mode: "0", For: 2 * second}, nothing},
		"split":           {schedule.Fault{Mode: "0", For: 2 * second}, nothing},
		"set-replicas":    {schedule.Fault{Mode: "5", For: 2 * second}, nothing},
		leaderZone:        {schedule.Fault{Mode: "a", For: 2 * second}, nothing},
		zoneLoss: {
			schedule.Fault{Nodes: []string{"n2", "n3"}, Mode: "cut", For: 4 * second}, apart("12", "13"),
		},
		Fill:           {schedule.Fault{Nodes: []string{"n2"}, For: 2 * second}, nothing},
		AutoSplitOff:   {schedule.Fault{For: 2 * second}, nothing},
		"drain":        {schedule.Fault{Nodes: []string{"n2"}, For: 2 * second}, nothing},
		"remove-node":  {schedule.Fault{Nodes: []string{"n2"}, For: 2 * second}, nothing},
		LargeWrites:    {schedule.Fault{For: 2 * second}, nothing},
		FillUp:         {schedule.Fault{For: 2 * second}, nothing},
		Greedy:         {schedule.Fault{For: 2 * second}, nothing},
		StalledClients: {schedule.Fault{For: 2 * second}, nothing},
		CheckedStop: {
			schedule.Fault{Nodes: []string{"n2"}, For: 2 * second}, func(t *testing.T, p *probed) { stops(t, p, "n2") },
		},
		"new-node": {schedule.Fault{Nodes: []string{"n4"}}, func(t *testing.T, p *probed) {
			want(t, len(p.starts("n4")) == 1 && len(p.before("n4", "beat")) == 0,
				"n4 started %d times, and said %v before", len(p.starts("n4")), p.before("n4", "beat"))
		}},
		"lost-node": {schedule.Fault{Nodes: []string{"n2"}}, func(t *testing.T, p *probed) {
			beats := p.of("n2", "beat", begin, p.Timeline.Elapsed())
			want(t, len(p.starts("n2")) == 1 &&
				len(beats) == 0, "n2 started %d times, and said %v after it was lost", len(p.starts("n2")), beats)
		}},
		"stop": {
			schedule.Fault{Nodes: []string{"n2"}, For: 2 * second}, func(t *testing.T, p *probed) { stops(t, p, "n2") },
		},
		"rolling-restart": {
			schedule.Fault{Nodes: []string{"shard:0"}, For: 6 * second},
			func(t *testing.T, p *probed) { stops(t, p, "n1", "n2", "n3") },
		},
	}
}

// TestFaultWithoutEffectIsNotCounted: a fault that was active but changed nothing does not count.
func TestFaultWithoutEffectIsNotCounted(t *testing.T) {
	one := []string{"n2"}
	const at = schedule.Duration(begin)
	for id, f := range map[string]schedule.Fault{
		"bandwidth": {Nodes: one, At: at, For: 3 * second, Bytes: 1 << 40},
		"starve":    {Nodes: one, At: at, For: 3 * second, Amount: 1e-12, Mode: "newest"},
	} {
		t.Run(id, func(t *testing.T) {
			t.Parallel()
			f.ID = id
			p := probe(t, f)
			want(t, p.Fired[id] == 0, "%d times", p.Fired[id])
			p.healthy()
			p.plain()
		})
	}
}
