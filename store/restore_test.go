package store

import "testing"

// TestRestoreKeepsRevisions: rows come back with their revisions, repetitions do no harm, and what
// is written afterwards has revisions above all of the archive.
func TestRestoreKeepsRevisions(t *testing.T) {
	const at = 1 << 40
	m := New()
	id := identity(LastByte)
	row := func(key, value string, revision Revision) Command {
		return Command{
			Kind:         CommandRestore,
			Key:          []byte(key),
			Value:        []byte(value),
			Revision:     revision,
			BaseRevision: at,
		}
	}
	put := func(key string) Command { return Command{Kind: CommandPut, Key: []byte(key), Value: []byte("new")} }
	remove := func(key string) Command { return Command{Kind: CommandDelete, Key: []byte(key)} }
	prepare := Command{Kind: CommandPrepareRestore, BaseRevision: at}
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
		{remove("c"), Deleted, at + 3},           // the restored rows have counted as changes
		{row("c", "old", 7), RestoreConflict, 0}, // a copy that comes late
		{put("f"), Replaced, at + 4},
		{row("g", "old", 6), RestoreConflict, 0},
		{remove("f"), Deleted, at + 5},
		// also if it is empty again
		{Command{Kind: CommandPrepareRestore, BaseRevision: at + RestoreStep}, RestoreConflict, 0},
	} {
		got := mustApply(t, m, Entry{Commands: []Command{step.command}})[0]
		if got.Code != step.code || got.Revision != step.revision {
			t.Errorf("step %d: %v at revision %d, want %v at %d", i, got.Code, got.Revision, step.code, step.revision)
		}
	}
}
