package journal

import (
	"errors"
	"maps"
	"runtime/debug"
	"slices"
	"syscall"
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
	want   [logCount]logModel
	failed [logCount][]logModel // what failed writes may leave after a restart

	refusedByFullRing int
}

var (
	anyLog   = rapid.IntRange(0, logCount-1)
	anyFault = rapid.SampledFrom([]fault{
		succeeds, isOnlyCached, isDurable, isTorn, losesFirstHalf, isOnlyOnDisk, isLost,
	})
)

func (m *nodeModel) drawLog(t *rapid.T) (int, *Log) {
	i := anyLog.Draw(t, "log")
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
	i, _ := m.drawLog(t)
	for range rapid.IntRange(1, 12).Draw(t, "writes") {
		_ = m.appendOnce(t, i)
	}
}

// AppendToAll mixes the records of the open logs in the ring.
func (m *nodeModel) AppendToAll(t *rapid.T) {
	for _, i := range rapid.SliceOfN(anyLog, 4, 16).Draw(t, "logs") {
		if m.node.logs[i] != nil {
			_ = m.appendOnce(t, i)
		}
	}
}

// appendOnce writes a few entries to a log, and notes the result in the model.
func (m *nodeModel) appendOnce(t *rapid.T, i int) error {
	m.term++
	log, after := m.node.logs[i], maps.Clone(m.want[i])
	size := rapid.SampledFrom([]int{700, 0, 2500, 5000, 9000}).Draw(t, "size")
	next, fitsInFrame := log.span().last+1, size < 5000
	if fitsInFrame && rapid.IntRange(0, 20).Draw(t, "gap") == 7 {
		next, after = next+5, logModel{}
	}
	entries := newEntries(next, m.term, rapid.IntRange(1, 3).Draw(t, "entries"), size)
	for _, e := range entries {
		after[e.Index] = e.Term
	}
	err := log.StoreLogs(entries)
	if fitsInFrame && errors.Is(err, syscall.ENOSPC) {
		m.refusedByFullRing++
	}
	m.note(i, after, err)
	return err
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
	if i := anyLog.Draw(t, "log"); m.node.logs[i] == nil {
		m.node.open(i)
	} else {
		_, m.node.logs[i] = m.node.logs[i].Close(), nil
	}
}

func (m *nodeModel) BreakDisk(t *rapid.T) {
	faults := rapid.SliceOfN(anyFault, 1, 8).Draw(t, "faults")
	m.node.locked(func() { m.node.faults = faults })
}

// FillArchive makes the writes to one archive fail until RepairDisk, so that the ring fills up.
func (m *nodeModel) FillArchive(t *rapid.T) {
	archive := m.node.archives[anyLog.Draw(t, "log")]
	m.node.locked(func() { archive.isFull = true })
	m.AppendToAll(t)
}

// RepairDisk ends all faults, and checks that a log can be written again.
func (m *nodeModel) RepairDisk(t *rapid.T) {
	i, _ := m.drawLog(t)
	m.node.locked(func() {
		m.node.faults = nil
		for _, archive := range m.node.archives {
			archive.isFull = false
		}
	})
	if m.appendOnce(t, i) != nil { // the write may have waited for a checkpoint that had already failed
		must(t, m.appendOnce(t, i))
	}
}

// CrashWhileWriting stops the node during one of the next writes to the journal or to an archive.
func (m *nodeModel) CrashWhileWriting(t *rapid.T) {
	faults := slices.Repeat([]fault{succeeds}, rapid.IntRange(0, 12).Draw(t, "writes before"))
	faults = append(faults, anyFault.Draw(t, "fault"))
	m.node.locked(func() { m.node.faults, m.node.crashesAtEnd = faults, true })
	m.AppendToAll(t)
	m.Restart(t)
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
	m.node.locked(func() { must(t, m.node.powerLossErr) })
	for i, log := range m.node.logs {
		if log != nil && !maps.Equal(termsOf(t, log), m.want[i]) {
			t.Fatalf("log %d is %v, want %v", i, termsOf(t, log), m.want[i])
		}
	}
}

// TestJournalAgainstModel lets several logs share the smallest ring while the disk or single
// archives fail and the node crashes. After each step, it compares every log with a model.
func TestJournalAgainstModel(t *testing.T) {
	// Loading the journal at every write makes much garbage on a tiny heap. With the default
	// setting, the collector would take most of the time.
	defer debug.SetGCPercent(debug.SetGCPercent(1000))
	refusedByFullRing := 0
	rapid.Check(t, func(t *rapid.T) {
		m := &nodeModel{node: newTestNode(t)}
		for i := range m.want {
			m.want[i] = logModel{}
		}
		m.node.locked(func() { m.node.triesPowerLoss = true })
		t.Repeat(rapid.StateMachineActions(m))
		m.node.crash(false)
		refusedByFullRing += m.refusedByFullRing
	})
	if refusedByFullRing == 0 {
		t.Error("no write has found the ring full")
	}
}
