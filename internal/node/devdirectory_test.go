package node

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/network"
	"github.com/kvorum/kvorum/internal/testkit/memdir"
)

// mustRefuseDev starts a dev cluster that must not start, and returns the error's text.
func mustRefuseDev(t *testing.T, directory, listen string, shards int) string {
	t.Helper()
	d, err := OpenDev(t.Context(), DevConfig{
		Listen:  listen,
		DataDir: directory,
		Shards:  shards,
		Nodes:   1,
		Tuning:  devTuning(),
	})
	if err == nil {
		closeDev(t, d)
		t.Fatal("it started")
	}
	return err.Error()
}

func mustStartDev(t *testing.T, directory string, shards int) {
	t.Helper()
	d, err := OpenDev(t.Context(), DevConfig{
		Listen:  "127.0.0.1:0",
		DataDir: directory,
		Shards:  shards,
		Nodes:   1,
		Tuning:  devTuning(),
	})
	if err != nil {
		t.Fatal(err)
	}
	closeDev(t, d)
}

// TestDevPortInUseLeavesDirectoryAlone: the size of the cluster is not yet fixed after such a
// start.
func TestDevPortInUseLeavesDirectoryAlone(t *testing.T) {
	l, err := network.Listen(t.Context(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	directory := filepath.Join(memdir.New(t), "new")
	if text := mustRefuseDev(t, directory, l.Addr().String(), 5); !strings.Contains(text, "--listen") {
		t.Errorf("%q does not say --listen", text)
	}
	if _, err := os.Stat(directory); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the directory was made: %v", err)
	}
	mustStartDev(t, directory, 2)
}

// TestDevRefusesDirectoryWithOtherFiles: the directory stays unchanged, and the port is free again.
func TestDevRefusesDirectoryWithOtherFiles(t *testing.T) {
	directory := memdir.New(t)
	thesis := filepath.Join(directory, "thesis.tex")
	if err := os.WriteFile(thesis, []byte("years of work"), 0o600); err != nil {
		t.Fatal(err)
	}
	l, err := network.Listen(t.Context(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := l.Addr().String()
	l.Close()
	text := mustRefuseDev(t, directory, address, 2)
	for _, part := range []string{"thesis.tex", directory, "--data"} {
		if !strings.Contains(text, part) {
			t.Errorf("%q does not say %q", text, part)
		}
	}
	if entries, err := os.ReadDir(directory); err != nil || len(entries) != 1 {
		t.Errorf("the directory holds %v, %v", entries, err)
	}
	again, err := network.Listen(t.Context(), address)
	if err != nil {
		t.Fatalf("the port was not given back: %v", err)
	}
	again.Close()
}

// TestDevTakesFreshDirectory: it may have lost+found of a new file system, or a temporary file from
// a crash.
func TestDevTakesFreshDirectory(t *testing.T) {
	directory := memdir.New(t)
	err := errors.Join(os.Mkdir(filepath.Join(directory, "lost+found"), 0o700),
		os.WriteFile(filepath.Join(directory, devFile+".123456.tmp"), []byte(`{"sha`), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	mustStartDev(t, directory, 2)
	mustStartDev(t, directory, 2)
	if text := mustRefuseDev(t, directory, "127.0.0.1:0", 3); !strings.Contains(text, "--shards 2 --nodes 1") {
		t.Error(text)
	}
}

// TestDevDirectoryIsPrivate: other users lose access to a directory that existed before, and to all
// files in it.
func TestDevDirectoryIsPrivate(t *testing.T) {
	directory := memdir.New(t)
	if err := os.Chmod(directory, 0o755); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := claimDevDirectory(directory, devSize{1, 1}); err != nil {
			t.Fatal(err)
		}
		for _, path := range []string{directory, filepath.Join(directory, devFile)} {
			info, err := os.Stat(path)
			if err != nil || info.Mode()&0o077 != 0 {
				t.Fatalf("%s: %v, %v", path, info.Mode(), err)
			}
			if err := os.Chmod(path, info.Mode()|0o055); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func TestDevRefusesUnknownFormat(t *testing.T) {
	const old = `{"shards":2,"replicas":3}`
	directory := memdir.New(t)
	if err := os.WriteFile(filepath.Join(directory, devFile), []byte(old), 0o600); err != nil {
		t.Fatal(err)
	}
	text := mustRefuseDev(t, directory, "127.0.0.1:0", 2)
	if !strings.Contains(text, "unknown format") {
		t.Errorf("got %q", text)
	}
	if now, err := os.ReadFile(filepath.Join(directory, devFile)); err != nil || string(now) != old {
		t.Errorf("%s holds %s, %v", devFile, now, err)
	}
}
