package journal

import (
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// logModel is the terms of a log by index.
type logModel = map[uint64]uint64

func part(m logModel, keep span) logModel {
	m = maps.Clone(m)
	maps.DeleteFunc(m, func(index, _ uint64) bool { return !keep.has(index) })
	return m
}

type nodeModel struct {
	node   *testNode
	term   uint64
	want   [2]logModel
	failed [2][]logModel // what failed writes may leave after a restart
}

func (m *nodeModel) drawLog(t *rapid.T) (int, *Log) {
	i := rapid.IntRange(0, 1).Draw(t, "log")
	if m.node.logs[i] == nil {
		t.Skip()
	}
	return i, m.node.logs[i]
}

func (m *nodeModel) note(i int, after logModel, err error) {
	if err == nil {
		m.want[i], m.failed[i] = after, nil
	} else {
		m.failed[i] = append(m.failed[i], after)
	}
}

func (m *nodeModel) Append(t *rapid.T) {
	i, log := m.drawLog(t)
	for range rapid.IntRange(1, 12).Draw(t, "writes") {
		m.term++
		size := rapid.SampledFrom([]int{700, 0, 2500, 5000, 9000}).Draw(t, "size")
		next := log.span().last + 1
		after := maps.Clone(m.want[i])
		if size < 5000 && rapid.IntRange(0, 20).Draw(t, "gap") == 7 {
			next, after = next+5, logModel{}
		}
		entries := newEntries(next, m.term, rapid.IntRange(1, 3).Draw(t, "entries"), size)
		for _, e := range entries {
			after[e.Index] = e.Term
		}
		m.note(i, after, log.StoreLogs(entries))
	}
}

func (m *nodeModel) Delete(t *rapid.T) {
	i, log := m.drawLog(t)
	s := log.span()
	if s.last == 0 {
		t.Skip()
	}
	if at := rapid.Uint64Range(s.first, s.last).Draw(t, "index"); rapid.Bool().Draw(t, "end") {
		m.note(i, part(m.want[i], span{s.first, at - 1}), log.DeleteRange(at, s.last))
	} else {
		m.note(i, part(m.want[i], span{at + 1, s.last}), log.DeleteRange(s.first, at))
	}
}

func (m *nodeModel) Trim(t *rapid.T) {
	_, log := m.drawLog(t)
	_ = log.Trim()
}

func (m *nodeModel) CloseOrOpen(t *rapid.T) {
	if i := rapid.IntRange(0, 1).Draw(t, "log"); m.node.logs[i] == nil {
		m.node.open(i)
	} else {
		_, m.node.logs[i] = m.node.logs[i].Close(), nil
	}
}

func (m *nodeModel) BreakDisk(t *rapid.T) {
	faults := rapid.SliceOfN(
		rapid.SampledFrom([]fault{succeeds, isOnlyCached, isDurable, isTorn, losesFirstHalf, isOnlyOnDisk, isLost}), 1,
		8).Draw(t, "faults")
	m.node.locked(func() { m.node.faults = faults })
}

func (m *nodeModel) Restart(t *rapid.T) {
	isClean := rapid.IntRange(0, 3).Draw(t, "stop") == 3 && m.node.journal.Close(true) == nil
	m.node.crash(rapid.Bool().Draw(t, "loses power"))
	must(t, m.node.start())
	for i, log := range m.node.logs {
		got := termsOf(t, log)
		if slices.ContainsFunc(m.failed[i], func(f logModel) bool { return maps.Equal(f, got) }) {
			m.want[i] = got
		}
		m.failed[i] = nil
		if isClean && !maps.Equal(termsOf(t, m.node.archives[i]), got) {
			t.Fatalf("after a clean stop archive %d is not the log", i)
		}
	}
}

func (m *nodeModel) Check(t *rapid.T) {
	for i, log := range m.node.logs {
		if log != nil && !maps.Equal(termsOf(t, log), m.want[i]) {
			t.Fatalf("log %d is %v, want %v", i, termsOf(t, log), m.want[i])
		}
	}
}

func TestJournalAgainstModel(t *testing.T) {
	for range 3 {
		rapid.Check(t, func(t *rapid.T) {
			m := &nodeModel{node: newTestNode(t), want: [2]logModel{{}, {}}}
			t.Repeat(rapid.StateMachineActions(m))
			m.node.crash(false)
		})
	}
}
