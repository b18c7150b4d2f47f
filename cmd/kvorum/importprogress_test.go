package main

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestImportDoesNotGoOnInAnotherCluster(t *testing.T) {
	t.Parallel()
	first, other := startDev(t, "--nodes=1"), startDev(t, "--nodes=1")
	command := []string{
		"import", "--lines", wordFile(t, 10), "--progress", filepath.Join(t.TempDir(), "progress"),
		"--attempts=1", "--endpoint",
	}
	for _, dev := range []*devCluster{first, other, first} {
		_, stderr, code := kvorum(t, "", append(command, dev.url)...)
		if (code == exitOK) != (dev == first) || strings.Contains(stderr, "another cluster") != (dev == other) {
			t.Errorf("exit code %d, %s", code, stderr)
		}
	}
}
