package main

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/internal/archive"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// describeFiles returns names, modes, times and contents of all that is in a directory.
func describeFiles(t *testing.T, directory string) (all string) {
	if err := filepath.Walk(directory, func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			content, _ := os.ReadFile(path) // a directory has none
			all += fmt.Sprintln(path, info.Mode(), info.ModTime(), sha256.Sum256(content))
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return all
}

func TestRecoverReadsOnlyWhatItShould(t *testing.T) {
	t.Parallel()
	do := func(code int, want string, args ...string) {
		t.Helper()
		if stdout, stderr, got := kvorum(t, "", args...); got != code || !strings.Contains(stdout+stderr, want) {
			t.Errorf("%q: exit code %d, %s%s; want %d, %q", args, got, stdout, stderr, code, want)
		}
	}
	start := func() (*devCluster, string) {
		data := t.TempDir()
		dev := startDev(t, "--nodes=1", "--shards=2", "--data", data)
		records, _ := filepath.Glob(filepath.Join(data, "*", "node.json"))
		return dev, filepath.Dir(records[0])
	}
	lost, data := start()
	next, foreign := start()
	file := filepath.Join(t.TempDir(), "backup")
	do(exitOK, "created", "put", "a", "in shard 1", "--endpoint", lost.url)
	do(exitOK, "created", "put", "b", "in shard 0", "--ttl=1h", "--endpoint", lost.url)
	do(exitFailed, "stop the node", "recover", "--output", file, data)
	lost.stop()
	stopped := time.Now()

	before := describeFiles(t, data)
	do(exitFailed, "one cluster only", "recover", data, foreign, "--output", file)
	do(exitFailed, "the same data directory", "recover", "--output", file, data, data)
	do(exitFailed, "not the data directory of a node", "recover", "--output", file, t.TempDir())
	do(exitUsage, "inside the data directory", "recover", "--output", filepath.Join(data, "shard-0", "backup"), data)
	do(exitOK, "no acknowledged write is lost", "recover", "--output", file, data)
	do(exitOK, "complete and undamaged: 2 keys", "backup", "verify", file)
	text, _ := os.ReadFile(file)
	if r, err := archive.NewReader(strings.NewReader(string(text))); err != nil || r.Header.Time.After(stopped) || stopped.Sub(r.Header.Time) > time.Hour {
		t.Errorf("the node stopped at %s, and the backup says %s", stopped, text)
	}
	if describeFiles(t, data) != before {
		t.Error("the data directory has changed")
	}

	if err := os.Truncate(filepath.Join(data, "shard-1", "raft.db"), 100); err != nil {
		t.Fatal(err)
	}
	do(exitFailed, "raft.db is truncated", "recover", "--output", file, "--force", data)
	do(exitFailed, "Missing: the keys of shard 1 (in 128 of 256 slots)", "backup", "verify", file)
	do(exitFailed, "give --partial", "restore", file, "--endpoint", next.url)
	do(exitOK, "1 key restored", "restore", "--partial", "--revisions-above=4000000000000000", file, "--endpoint", next.url)
	do(exitOK, `"ttl_ms":3`, "list", "--json", "--endpoint", next.url)
	do(exitOK, "at revision 40000000", "put", "a", "new", "--endpoint", next.url)
}

// The clusters write half a million times a second to one slot, and each is lost after a moment.
func TestEachRestoreExceedsAllEarlierRevisions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		backup, highest := archive.Header{Time: time.Now(), HighestRevision: 7}, uint64(7)
		var last store.Revision
		for i := range 100 {
			isSame := i%3 > 0
			if !isSame {
				backup = archive.Header{Time: time.Now(), HighestRevision: highest}
			}
			revision, err := baseRevisionFor(&backup, fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, backup))), time.Now(), 0)
			if err != nil || revision < highest || store.Revision(revision).Continues(last) != isSame {
				t.Fatalf("restore %d counts from %d, the one before from %d up to %d: %v", i, revision, last, highest, err)
			}
			awaitClock(t.Context(), revision)
			time.Sleep(2 * time.Millisecond)
			last, highest = store.Revision(revision), revision+1000
		}
	})
}

func TestRestoreNeedsClockOrLowerBound(t *testing.T) {
	taken := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		years          int // that the clock is ahead of the backup
		highest, above uint64
		isRefused      bool
	}{
		"clock is behind":            {-1, 7, 0, true},
		"clock is behind, bound":     {-70, 7, 3e15, false},
		"clock is far ahead":         {100, 7, 0, true},
		"clock is far ahead, bound":  {100, 7, 100, false},
		"revisions are ahead":        {1, 3e15, 0, true},
		"revisions are ahead, bound": {1, 3e15, 1, false},
		"bound is too high":          {1, 7, 1 << 53, true},
	} {
		revision, err := baseRevisionFor(&archive.Header{Time: taken, HighestRevision: c.highest}, "0123456789", taken.AddDate(c.years, 0, 0), c.above)
		if (err != nil) != c.isRefused || err == nil && (revision < max(c.highest, c.above) || revision > wire.MaxBaseRevision) {
			t.Errorf("%s: %d, %v", name, revision, err)
		}
	}
}
