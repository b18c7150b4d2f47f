//go:build integration

package faults

import (
	"bufio"
	"bytes"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/sim/internal/build"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/vm"
	"github.com/kvorum/kvorum/sim/schedule"
)

// probePrograms loads the probe, once for all tests.
var probePrograms = sync.OnceValues(func() (*cluster.Programs, error) {
	root, err := filepath.Abs("../../..")
	if err != nil {
		return nil, err
	}
	ctx := contextOfAllTests
	b, err := build.Program(ctx, build.Config{Root: root}, "./sim/internal/faults/testdata/probe")
	if err != nil {
		return nil, err
	}
	e, err := vm.NewWazero(ctx, vm.Options{})
	if err != nil {
		return nil, err
	}
	p, err := e.Load(ctx, b)
	return &cluster.Programs{Node: p, Client: p}, err
})

// seen is one line that a probe printed.
type seen struct {
	at   time.Duration // simulated time
	who  string
	what []string // words of the line
}

// probed is the result of running probes instead of kvorum.
type probed struct {
	*Nemesis
	t        *testing.T
	lines    []seen
	guest    *cluster.Client
	healedAt time.Duration // end of the faults
}

const (
	probeFor   = 12 * time.Second // time with faults
	probeAfter = 5 * time.Second  // time without faults afterwards
)

// probe runs three probes with faults.
func probe(t *testing.T, faults ...schedule.Fault) *probed {
	t.Helper()
	programs, err := probePrograms()
	if err != nil {
		t.Fatal(err)
	}
	var log bytes.Buffer
	s := &schedule.Schedule{
		Version:  schedule.Version,
		Seed:     3,
		Shards:   1,
		Nodes:    3,
		Duration: schedule.Duration(probeFor),
		Faults:   faults,
	}
	if slices.ContainsFunc(faults, func(f schedule.Fault) bool { return f.ID == "new-node" }) {
		s.Spares = 1
	}
	w := NewNemesis(cluster.New(s, cluster.Options{Programs: programs, Log: &log}))
	defer w.Close()
	w.Network.Tap = nil // probes send no Raft messages
	for _, n := range w.Topology.Founders() {
		w.Timeline.After(time.Millisecond, func() { w.Supervisor.SwitchOn(n) })
	}
	p := &probed{Nemesis: w, t: t}
	p.guest = w.Clients.Start(w.Clients.Host, cluster.Endpoints(w.Topology.Founders()))
	w.Arm()
	w.Advance(w.Timeline.Now().Add(probeFor), nil)
	core := map[*cluster.Node]bool{}
	for _, n := range w.Topology.Nodes {
		core[n] = true
	}
	w.Heal(core)
	p.healedAt = w.Timeline.Elapsed()
	w.Advance(w.Timeline.Now().Add(probeAfter), nil)
	p.guest.VM.Kill()
	for lines := bufio.NewScanner(&log); lines.Scan(); {
		var at float64
		words := strings.Fields(lines.Text())
		if _, err := fmt.Sscan(words[0], &at); err != nil {
			t.Fatalf("%q: %v", lines.Text(), err)
		}
		p.lines = append(p.lines, seen{time.Duration(at * float64(time.Second)), words[1], words[2:]})
	}
	return p
}

// of are the lines of a node ("" for any) that begin with the word, from one instant to another.
func (p *probed) of(who, word string, from, to time.Duration) (list []seen) {
	for _, l := range p.lines {
		if (who == "" || l.who == who) && len(l.what) > 0 && l.what[0] == word && l.at >= from && l.at < to {
			list = append(list, l)
		}
	}
	return list
}

// number is a word of a line as a number.
func (l seen) number(word int) (n int64) {
	if word < len(l.what) {
		fmt.Sscan(l.what[word], &n)
	}
	return n
}

// text is the line from a word on.
func (l seen) text(from int) string { return strings.Join(l.what[min(from, len(l.what)):], " ") }

// count counts lines that contain all texts.
func count(list []seen, texts ...string) (n int) {
next:
	for _, l := range list {
		for _, text := range texts {
			if !strings.Contains(l.text(0), text) {
				continue next
			}
		}
		n++
	}
	return n
}

// healthy checks that after the faults everything works as if there had been none.
func (p *probed) healthy() {
	p.t.Helper()
	from, to := p.healedAt+3500*time.Millisecond, p.healedAt+probeAfter
	for _, f := range p.Journal.Failures {
		switch f.Oracle { // the other oracles do not apply to probes
		case "exit", "graceful stop", "history":
			p.t.Errorf("%+v", f)
		}
	}
	for _, n := range p.Topology.Nodes {
		if n.Broken {
			continue
		}
		if beats := p.of(n.Name, "beat", from, to); len(beats) < 13 {
			p.t.Errorf("%s beats %d times in 1.5 s, want 14 or 15", n.Name, len(beats))
		}
		for _, l := range p.of(n.Name, "beat", from, to) {
			if took := l.number(3); took > 101_500 {
				p.t.Errorf("%s slept %d us in place of 100 ms", n.Name, took)
			}
		}
		for _, l := range append(p.of(n.Name, "disk", from, to), p.of(n.Name, "took", from, to)...) {
			if l.text(3) != "<nil>" || l.number(2) > 20 {
				p.t.Errorf("%s: %s", n.Name, l.text(0))
			}
		}
		for _, l := range p.of(n.Name, "ping", from, to) {
			if other := p.Topology.Node(l.what[1]); !other.Broken && (l.text(3) != "<nil>" || l.number(2) > 20) {
				p.t.Errorf("%s: %s", n.Name, l.text(0))
			}
		}
	}
}
