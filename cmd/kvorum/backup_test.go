package main

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/archive"
)

// serveBackup has the store answer requests for a backup with these entries.
func serveBackup(t *testing.T, s *fakeStore, highest uint64, entries ...wire.Entry) {
	s.before = func(_ *fakeStore, w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != "/v1/backup" {
			return false
		}
		w.Header().Set(wire.HeaderOutcome, string(wire.Applied))
		out, err := archive.NewWriter(w, archive.Header{
			Cluster:         "fake",
			Keys:            uint64(len(entries)),
			HighestRevision: highest,
		})
		for _, entry := range entries {
			if err == nil {
				err = out.Row(entry)
			}
		}
		if err == nil {
			err = out.End()
		}
		if err != nil {
			t.Error(err)
		}
		return true
	}
}

func TestBackupReplacesFilesOnlyWhenForced(t *testing.T) {
	t.Parallel()
	s, url := newFakeStore(t)
	serveBackup(t, s, 1)
	file := filepath.Join(t.TempDir(), "backup")
	if err := os.WriteFile(file, []byte("good"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, stderr, code := kvorum(t, "", "backup", file, "--endpoint", url)
	content, err := os.ReadFile(file)
	if code != exitFailed || !strings.Contains(stderr, "--force") || string(content) != "good" || err != nil {
		t.Errorf("exit code %d, %s; the file holds %q, %v", code, stderr, content, err)
	}
	if stdout, stderr, code := kvorum(t, "", "backup", file, "--force", "--endpoint", url); code != exitOK ||
		!strings.Contains(stdout, "0 keys") {
		t.Errorf("--force: exit code %d, %s%s", code, stdout, stderr)
	}
}

// TestBackupWithoutAnswerWritesNothing: the server never answers, as with a shard that is down.
func TestBackupWithoutAnswerWritesNothing(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		timeout, want string
		interrupted   bool
	}{
		{"50ms", "no answer within 50ms", false},
		{"10m", "interrupted", true},
	} {
		ctx, interrupt := context.WithCancel(t.Context())
		server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if c.interrupted {
				interrupt()
			}
			<-r.Context().Done()
		}))
		directory := t.TempDir()
		_, stderr, code := kvorumIn(ctx, "", "backup", filepath.Join(directory, "backup"), "--timeout", c.timeout,
			"--endpoint", server.URL)
		if code != exitFailed || !strings.Contains(stderr, c.want) ||
			!strings.Contains(stderr, "no backup was written") {
			t.Errorf("--timeout %s: exit code %d, %s", c.timeout, code, stderr)
		}
		if files, err := os.ReadDir(directory); err != nil || len(files) != 0 {
			t.Errorf("--timeout %s: files %v, %v", c.timeout, files, err)
		}
		interrupt()
		server.Close()
	}
}

// TestRestoreTellsOfOtherWrites: a client writes while the keys are restored. To run the command
// again would not help.
func TestRestoreTellsOfOtherWrites(t *testing.T) {
	t.Parallel()
	s, url := newFakeStore(t)
	restored := wire.Entry{Key: []byte("a"), Value: []byte("1"), Revision: 7}
	expiring := wire.Entry{Key: []byte("b"), Value: []byte("1"), Revision: 7, TTL: 1}
	directory := t.TempDir()
	backUp := func(name string, entries ...wire.Entry) string {
		serveBackup(t, s, 7, entries...)
		file := filepath.Join(directory, name)
		if _, stderr, code := kvorum(t, "", "backup", file, "--endpoint", url); code != exitOK {
			t.Fatal(stderr)
		}
		return file
	}
	file, withExpiring := backUp("lasting", restored), backUp("expiring", restored, expiring)
	for _, c := range []struct {
		file    string
		writes  uint64 // of clients during the restore
		entries []wire.Entry
		refuse  wire.Code // answer to the key of the backup
		code    int
		want    string
	}{
		{withExpiring, 0, []wire.Entry{restored}, "", exitOK, "2 keys restored"},
		{
			withExpiring,
			2,
			[]wire.Entry{restored, {Key: []byte("b"), Revision: 2, TTL: 1}},
			"",
			exitFailed,
			"(written: b)",
		},
		{file, 1, nil, wire.CodeConflict, exitFailed, "restore stopped"},
		{file, 1, []wire.Entry{restored, {Key: []byte("other"), Revision: 1}}, "", exitFailed, "(written: other)"},
		{file, 1, []wire.Entry{{Key: []byte("a"), Revision: 1}}, "", exitFailed, "(written: a)"},
		{file, 1, nil, "", exitFailed, "(keys were deleted)"},
	} {
		s.refuse = func(wire.BatchOperation) wire.Code { return c.refuse }
		isPrepared := false
		s.before = func(s *fakeStore, w http.ResponseWriter, r *http.Request) bool {
			if r.URL.Path != "/v1/restore" {
				return false
			}
			var request wire.RestoreRequest
			if err := json.NewDecoder(r.Body).Decode(&request); err != nil {
				t.Error(err)
			}
			if !isPrepared || c.writes == 0 {
				isPrepared = true
				if err := json.NewEncoder(w).Encode(request); err != nil {
					t.Error(err)
				}
				return true
			}
			for i := range c.entries {
				if c.entries[i].Revision < 7 { // of a client
					c.entries[i].Revision += request.BaseRevision
				}
			}
			serveBackup(t, s, request.BaseRevision+c.writes, c.entries...)
			wire.NewProblem(wire.CodeConflict, "not empty").Write(w)
			return true
		}
		stdout, stderr, code := kvorum(t, "", "restore", c.file, "--endpoint", url)
		if code != c.code || !strings.Contains(stdout+stderr, c.want) || strings.Contains(stderr, "again") {
			t.Errorf("exit code %d, %s%s: want %d, %q", code, stdout, stderr, c.code, c.want)
		}
	}
}

// TestBackupAndRestore restores a backup into a cluster with a different number of shards.
func TestBackupAndRestore(t *testing.T) {
	from, to := startDev(t, "--nodes=1"), startDev(t, "--nodes=1", "--shards=5")
	directory := t.TempDir()
	file := filepath.Join(directory, "backup")
	do := func(want string, code int, args ...string) string {
		t.Helper()
		stdout, stderr, got := kvorum(t, "", args...)
		if got != code || !strings.Contains(stdout+stderr, want) {
			t.Errorf("%q: exit code %d, want %d\n%s%s\ndoes not contain %q", args, got, code, stdout, stderr, want)
		}
		return stdout
	}
	do("2000 lines stored", exitOK, "import", "--lines", wordFile(t, 2000), "--endpoint", from.url)
	do("created", exitOK, "put", "a\x00\xff", strings.Repeat("<", 100_000), "--endpoint", from.url)
	do("created", exitOK, "put", "expires", "v", "--ttl=100h", "--endpoint", from.url)
	do("2002 keys of cluster dev", exitOK, "backup", file, "--endpoint", from.url)
	do("the backup is complete and undamaged: 2002 keys of cluster dev", exitOK, "backup", "verify", file)
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v: others can read the backup", info.Mode(), err)
	}
	if files, err := os.ReadDir(directory); err != nil || len(files) != 1 {
		t.Errorf("files %v, %v: want the backup alone", files, err)
	}

	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	cut := filepath.Join(directory, "cut")
	if err := os.WriteFile(cut, text[:len(text)/2], 0o600); err != nil {
		t.Fatal(err)
	}
	do("nothing was restored", exitFailed, "restore", cut, "--endpoint", to.url)
	do("2002 keys restored", exitOK, "restore", file, "--endpoint", to.url)
	t.Setenv("TMPDIR", t.TempDir())
	stdout, stderr, code := kvorum(t, string(text), "restore", "-", "--endpoint", to.url)
	if code != exitOK || !strings.Contains(stdout, "2002 keys restored") {
		t.Errorf("from standard input: exit code %d, %s%s", code, stdout, stderr)
	}
	if files, err := os.ReadDir(os.TempDir()); err != nil || len(files) != 0 {
		t.Errorf("temporary files %v, %v: want none", files, err)
	}
	ttl := regexp.MustCompile(`"ttl_ms":3[0-9]{8}\b`) // 100h, or a little less
	list := func(url string) string {
		return ttl.ReplaceAllString(do("", exitOK, "list", "--json", "--endpoint", url), "ttl")
	}
	before, after := list(from.url), list(to.url)
	if strings.Count(after, "ttl") != 1 {
		t.Error("the restored key does not expire as it did")
	}
	if before != after {
		t.Errorf("the restored cluster holds other data: %d and %d bytes", len(before), len(after))
	}
	do("not empty", exitFailed, "restore", file, "--endpoint", from.url)
	do("412", exitNotMatched, "put", "word-1", "x", "--if-revision=1099511627776", "--endpoint", to.url)
}
