package build

import (
	"os"
	"path/filepath"
	"testing"
)

// TestKeptProgramIsWholeOrAbsent: a saved program is returned unchanged or not at all.
func TestKeptProgramIsWholeOrAbsent(t *testing.T) {
	name := filepath.Join(t.TempDir(), "linked")
	if readKept(name) != nil {
		t.Error("nothing was kept")
	}
	for _, program := range []string{"one", "another program"} {
		if err := keep(name, []byte(program)); err != nil {
			t.Fatal(err)
		}
		if got := readKept(name); string(got) != program {
			t.Errorf("%q comes back as %q", program, got)
		}
	}
	whole, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	whole[3] ^= 1
	for _, bad := range [][]byte{whole, whole[:20], whole[:40], nil} {
		if err := os.WriteFile(name, bad, 0o600); err != nil {
			t.Fatal(err)
		}
		if got := readKept(name); got != nil {
			t.Errorf("%q was taken for a program", got)
		}
	}
}

func TestTestsOfTheClientModuleCanBeBuilt(t *testing.T) {
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	output := filepath.Join(t.TempDir(), "wire.test")
	config := Config{Root: root, Work: t.TempDir()}
	if err := Tests(t.Context(), config, filepath.Join(root, "client", "wire"), output); err != nil {
		t.Fatal(err)
	}
}
