package main

import (
	"context"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/bulk"
)

func TestImportRefusesAnotherFile(t *testing.T) {
	t.Parallel()
	_, url := newFakeStore(t)
	progress := filepath.Join(t.TempDir(), "progress")
	begin := func(file string, flags ...string) (string, int) {
		_, stderr, code := kvorum(t, "", append([]string{
			"import", file, "--progress", progress, "--endpoint", url,
		}, flags...)...)
		return stderr, code
	}
	if stderr, code := begin(wordFile(t, 100), "--lines"); code != exitOK {
		t.Fatal(stderr)
	}
	stderr, code := begin(writeFile(t, "other", strings.Repeat("other\n", 1000)), "--lines")
	if code != exitFailed || !strings.Contains(stderr, "does not begin as") {
		t.Error(stderr, code)
	}
	if stderr, code := begin(wordFile(t, 10), "--lines"); code != exitFailed || !strings.Contains(stderr, "shorter") {
		t.Error(stderr, code)
	}
	if stderr, code := begin(wordFile(t, 100)); code != exitFailed || !strings.Contains(stderr, "--lines=true") {
		t.Error(stderr, code)
	}
	if stderr, code := begin(wordFile(t, 120), "--lines"); code != exitOK {
		t.Error("a file that has grown goes on:", stderr, code)
	}
	for _, text := range []string{"{", "{}", `{"import_id":"x","offset":-1}`} {
		if err := os.WriteFile(progress, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		stderr, code := begin(wordFile(t, 100), "--lines")
		if code != exitFailed || !strings.Contains(stderr, "remove") {
			t.Error(stderr, code)
		}
	}
}

// TestImportEndsOrWaitsByTheError checks that an import stops at once after an error that retries
// cannot solve, and that it waits with one explanation if the servers have no space for new
// writers.
func TestImportEndsOrWaitsByTheError(t *testing.T) {
	t.Parallel()
	s, url := newFakeStore(t)
	s.before = func(_ *fakeStore, w http.ResponseWriter, _ *http.Request) bool {
		http.Error(w, "no such page", http.StatusNotFound)
		return true
	}
	started := time.Now()
	if _, stderr, code := kvorum(t, "", "import", "--lines", wordFile(t, 100), "--endpoint", url); code == exitOK ||
		time.Since(started) > 20*time.Second {
		t.Error(stderr, code)
	}
	refusals := 0
	s.set(func(s *fakeStore) {
		s.before = nil
		s.refuse = func(wire.BatchOperation) wire.Code {
			if refusals++; refusals < 20 { // enough for more than one attempt of each worker
				return wire.CodeTooManyWriters
			}
			return ""
		}
	})
	_, stderr, code := kvorum(t, "", "import", "--lines", wordFile(t, 100), "--endpoint", url)
	if code != exitOK || strings.Count(stderr, "too-many-writers") != 1 {
		t.Error(stderr, code)
	}
	s.checkWords(t, 100)
}

// TestImportIntoFullStoreSaysWhy checks that the servers' reason is printed at once, not only when
// the import gives up after two minutes.
func TestImportIntoFullStoreSaysWhy(t *testing.T) {
	s, url := newFakeStore(t)
	s.refuse = func(wire.BatchOperation) wire.Code { return wire.CodeMemoryQuota }
	ctx, interrupt := context.WithCancel(t.Context())
	var stdout strings.Builder
	stderr := &untilSaid{text: "507 memory-quota", then: interrupt}
	code := run(ctx, []string{"import", "--lines", "--parallel=1", wordFile(t, 100), "--endpoint", url},
		strings.NewReader(""), &stdout, stderr)
	said := stderr.said.String()
	if code != exitFailed || strings.Count(said, "507 memory-quota") != 1 || !strings.Contains(said, "interrupted") ||
		strings.Contains(said, "no connection") {
		t.Errorf("code %d: %s", code, said)
	}
}

// TestImportSplitsBatches checks that a batch is split if it is too large for a node with little
// memory or for a proxy.
func TestImportSplitsBatches(t *testing.T) {
	t.Parallel()
	s, url := newFakeStore(t)
	s.before = func(_ *fakeStore, w http.ResponseWriter, r *http.Request) bool {
		if r.ContentLength > 1000 {
			wire.NewProblem(wire.CodeValueTooLarge, "send less at once").Write(w)
			return true
		}
		return false
	}
	if _, stderr, code := kvorum(t, "", "import", "--lines", wordFile(t, 100), "--endpoint", url); code != exitOK {
		t.Error(stderr, code)
	}
	s.checkWords(t, 100)
}

// untilSaid is a writer that calls then after a given text was written.
type untilSaid struct {
	mu   sync.Mutex
	said strings.Builder
	text string
	then func()
}

func (u *untilSaid) Write(p []byte) (int, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.said.Write(p)
	if strings.Contains(u.said.String(), u.text) {
		u.then()
	}
	return len(p), nil
}

// TestLargeValueIsImportedAlone checks that a value larger than the limit of a batch is sent in a
// separate request.
func TestLargeValueIsImportedAlone(t *testing.T) {
	t.Parallel()
	s, url := newFakeStore(t)
	large := strings.Repeat("v", bulk.BatchBytes+1)
	in := `{"key":"a","value":"1"}` + "\n" + `{"key":"large","value":"` + large + `"}` + "\n" +
		`{"key":"b","value":"2"}` + "\n"
	if stdout, stderr, code := kvorum(t, in, "import", "-", "--parallel=1", "--endpoint", url); code != exitOK {
		t.Fatal(stdout, stderr, code)
	}
	if s.values["large"] != large || s.values["b"] != "2" || s.executed != 3 {
		t.Error(len(s.values["large"]), s.executed)
	}
}

// TestInterruptEndsReadingFromAPipe checks that an interrupted command ends while it waits for
// input from a pipe.
func TestInterruptEndsReadingFromAPipe(t *testing.T) {
	_, url := newFakeStore(t)
	for _, args := range [][]string{{"put", "k", "-"}, {"import", "-"}} {
		silent, writer := io.Pipe()
		ctx, interrupt := context.WithCancel(t.Context())
		go func() {
			_, _ = writer.Write([]byte("{\"key\":\"a\"}\n")) // returns when the command is reading
			interrupt()
		}()
		var out strings.Builder
		if code := run(ctx, append(args, "--endpoint", url), silent, &out, &out); code == exitOK {
			t.Errorf("%q: %s", args, &out)
		}
		_ = writer.Close()
	}
}
