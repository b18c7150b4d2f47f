package atomicfile

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

func TestWriteReplacesContentAndPermissions(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state.json")
	for _, c := range []struct {
		content     string
		permissions os.FileMode
	}{{"first, longer", 0o600}, {"second", 0o644}} {
		if err := Write(path, []byte(c.content), c.permissions); err != nil {
			t.Fatal(err)
		}
		have, err := os.ReadFile(path)
		if err != nil || string(have) != c.content {
			t.Errorf("read %q, %v", have, err)
		}
		if info, err := os.Stat(path); err != nil || info.Mode() != c.permissions {
			t.Errorf("permissions: %v, %v", info, err)
		}
	}
	wantOnly(t, path)
}

func TestFailedWriteLeavesNothingBehind(t *testing.T) {
	directory := filepath.Join(t.TempDir(), "taken")
	if err := os.MkdirAll(filepath.Join(directory, "inside"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := Write(directory, []byte("x"), 0o600); err == nil {
		t.Error("a directory was replaced by a file")
	}
	wantOnly(t, directory)
}

// TestConcurrentWritesNeverMix: each reader sees what one of the writers wrote.
func TestConcurrentWritesNeverMix(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state.json")
	var writers sync.WaitGroup
	for _, letter := range []string{"a", "b", "c"} {
		writers.Go(func() {
			for n := range 30 {
				if err := Write(path, []byte(strings.Repeat(letter, 1+n*1000)), 0o600); err != nil {
					t.Error(err)
				}
				have, err := os.ReadFile(path)
				if err != nil || strings.Trim(string(have), string(have[:1])) != "" {
					t.Errorf("%d mixed bytes, %v", len(have), err)
				}
			}
		})
	}
	writers.Wait()
	wantOnly(t, path)
}

func TestTemporaryFilesAreKnownByName(t *testing.T) {
	directory := t.TempDir()
	var during []os.DirEntry
	err := WriteFrom(filepath.Join(directory, "state.json"), 0o600, func(io.Writer) (err error) {
		during, err = os.ReadDir(directory)
		return err
	})
	if err != nil || len(during) != 1 {
		t.Fatal(during, err)
	}
	for name, want := range map[string]bool{
		during[0].Name():     true,
		"state.json":         false,
		"state.json..tmp":    false,
		"state.json.old.tmp": false,
		"other.json.123.tmp": false,
	} {
		if IsTemporary(name, filepath.Join(directory, "state.json")) != want {
			t.Errorf("%s: want %v", name, want)
		}
	}
}

// wantOnly: there is nothing else in the file's directory.
func wantOnly(t *testing.T, path string) {
	t.Helper()
	entries, err := os.ReadDir(filepath.Dir(path))
	if err != nil || len(entries) != 1 || entries[0].Name() != filepath.Base(path) {
		t.Errorf("the directory holds %v, %v", entries, err)
	}
}

func TestFailedWriteKeepsTheOldContent(t *testing.T) {
	directory := t.TempDir()
	path := filepath.Join(directory, "state.json")
	if err := Write(path, []byte("old"), 0o600); err != nil {
		t.Fatal(err)
	}
	failure := errors.New("half of it")
	err := WriteFrom(path, 0o600, func(file io.Writer) error {
		_, _ = file.Write([]byte("ne"))
		return failure
	})
	content, _ := os.ReadFile(path)
	left, _ := os.ReadDir(directory)
	if !errors.Is(err, failure) || string(content) != "old" || len(left) != 1 {
		t.Errorf("%v; %q is there, and %d files", err, content, len(left))
	}
}
