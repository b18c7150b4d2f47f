package main

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/archive"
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
	r, err := archive.NewReader(strings.NewReader(string(text)))
	if err != nil || r.Header.Time.After(stopped) || stopped.Sub(r.Header.Time) > time.Hour {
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
	do(exitOK, "1 key restored", "restore", "--partial", "--revisions-above=4000000000000000", file,
		"--endpoint", next.url)
	do(exitOK, `"ttl_ms":3`, "list", "--json", "--endpoint", next.url)
	do(exitOK, "at revision 40000000", "put", "a", "new", "--endpoint", next.url)
}
