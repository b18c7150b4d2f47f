package store

import (
	"bytes"
	"testing"
)

func (m *model) prepareRestore(at Revision) Result {
	for s := range 256 {
		holdsRows := false
		for key := range m.rows {
			holdsRows = holdsRows || m.slot(key) == Slot(s)
		}
		for key := range m.locks {
			holdsRows = holdsRows || m.slot(key) == Slot(s)
		}
		count := m.revisions[Slot(s)]
		goesOn := at > 0 && m.restoring[Slot(s)] == at
		if m.ownership[Slot(s)].Owned && !goesOn && (holdsRows || count >= at) {
			return Result{Code: RestoreConflict, Slot: Slot(s), Epoch: m.epoch}
		}
	}
	for s, ownership := range m.ownership {
		if ownership.Owned {
			m.restoring[s], m.revisions[s] = at, max(m.revisions[s], at)
		}
	}
	return Result{Code: OK, Epoch: m.epoch}
}

func (m *model) restore(c Command, s Slot) Result {
	old, present := m.rows[string(c.Key)]
	r := Result{Code: RestoreConflict, Slot: s, Epoch: m.epoch}
	switch {
	case m.restoring[s] != c.SlotRevision, c.Revision < 1, c.Revision > c.SlotRevision:
	case !present:
		row := Row{Value: bytes.Clone(c.Value), Revision: c.Revision, Created: c.Revision, Modified: m.clock}
		if c.TTL > 0 {
			row.Expires = m.time + c.TTL
		}
		m.rows[string(c.Key)] = row
		r.Code, r.Revision = Created, c.Revision
	case old.Revision == c.Revision && bytes.Equal(old.Value, c.Value):
		r.Code, r.Revision = OK, c.Revision
	}
	return r
}

// endRestore is called before an ordinary write.
func (m *model) endRestore(s Slot) {
	if m.restoring[s] > 0 {
		m.restoring[s] = 0
		m.revisions[s]++
	}
}

// TestRestoreKeepsRevisions: rows come back with their revisions, repetitions do no harm, and what
// is written afterwards has revisions above all of the archive.
func TestRestoreKeepsRevisions(t *testing.T) {
	const at = 1 << 40
	m := New()
	id := identity(LastByte)
	row := func(key, value string, revision Revision) Command {
		return Command{Kind: CommandRestore, Key: []byte(key), Value: []byte(value), Revision: revision, SlotRevision: at}
	}
	put := func(key string) Command { return Command{Kind: CommandPut, Key: []byte(key), Value: []byte("new")} }
	remove := func(key string) Command { return Command{Kind: CommandDelete, Key: []byte(key)} }
	prepare := Command{Kind: CommandPrepareRestore, SlotRevision: at}
	for i, step := range []struct {
		command  Command
		code     Code
		revision Revision
	}{
		{Command{Kind: CommandInit, Identity: &id}, OK, 0},
		{put("c"), Created, 1},
		{prepare, RestoreConflict, 0}, // the shard is not empty
		{remove("c"), Deleted, 2},
		{row("c", "old", 7), RestoreConflict, 0}, // not prepared
		{prepare, OK, 0},
		{row("c", "old", 7), Created, 7},
		{row("c", "old", 7), OK, 7},
		{row("c", "other", 7), RestoreConflict, 0},
		{row("c", "old", 8), RestoreConflict, 0},
		{prepare, OK, 0}, // after an interruption
		{row("f", "old", 5), Created, 5},
		{remove("c"), Deleted, at + 2},           // one revision is left out: see countWrite
		{row("c", "old", 7), RestoreConflict, 0}, // a copy that comes late
		{put("f"), Replaced, at + 2},
		{prepare, RestoreConflict, 0},
	} {
		got := mustApply(t, m, Entry{Commands: []Command{step.command}})[0]
		if got.Code != step.code || got.Revision != step.revision {
			t.Errorf("step %d: %v at revision %d, want %v at %d", i, got.Code, got.Revision, step.code, step.revision)
		}
	}
}
