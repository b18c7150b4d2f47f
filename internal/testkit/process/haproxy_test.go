package process

import (
	"os"
	"path/filepath"
	"testing"
)

// TestFindsProgramsOutsideThePath checks the order: PATH first, then the directories. Files that
// are not executable are ignored.
func TestFindsProgramsOutsideThePath(t *testing.T) {
	dir := t.TempDir()
	at := func(directory string, mode os.FileMode) string {
		t.Helper()
		program := filepath.Join(dir, directory, "server")
		if err := os.MkdirAll(filepath.Dir(program), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(program, []byte("#!/bin/sh\n"), mode); err != nil {
			t.Fatal(err)
		}
		return program
	}
	want := func(program string) {
		t.Helper()
		if got := findProgram("server", filepath.Join(dir, "sbin"), filepath.Join(dir, "local")); got != program {
			t.Errorf("found %q, want %q", got, program)
		}
	}
	t.Setenv("PATH", filepath.Join(dir, "bin"))
	want("")
	at("sbin", 0o644)
	want("")
	want(at("local", 0o755))
	if err := os.Chmod(filepath.Join(dir, "sbin", "server"), 0o755); err != nil {
		t.Fatal(err)
	}
	want(filepath.Join(dir, "sbin", "server"))
	want(at("bin", 0o755))
}
