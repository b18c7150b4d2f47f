package wasmtime

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/sim/internal/vm"
)

// TestInvalidProgramIsRefused: an invalid program gives an error that says why.
func TestInvalidProgramIsRefused(t *testing.T) {
	e, err := New(t.Context(), vm.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close(context.Background())
	if _, err := e.Load(t.Context(), []byte("no program")); err == nil || !strings.Contains(err.Error(), "magic") {
		t.Errorf("got %v", err)
	}
	if _, err := New(t.Context(), vm.Options{Interpreter: true}); err == nil {
		t.Error("New accepted the option Interpreter")
	}
}

// empty is the smallest valid WebAssembly file: a magic number and a version. It exports nothing.
const empty = "\x00asm\x01\x00\x00\x00"

// TestCompiledCodeIsCached: compiled code is saved and used again, and a damaged file is replaced.
func TestCompiledCodeIsCached(t *testing.T) {
	directory := t.TempDir()
	e, err := New(t.Context(), vm.Options{Cache: directory})
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close(context.Background())
	load := func() string {
		t.Helper()
		p, err := e.Load(t.Context(), []byte(empty))
		if err != nil {
			t.Fatal(err)
		}
		if err := p.Run(t.Context(), nil); err == nil || errors.Is(err, os.ErrNotExist) ||
			!strings.Contains(err.Error(), "_start") {
			t.Fatalf("a program without a start ended with %v", err)
		}
		kept, err := filepath.Glob(filepath.Join(directory, version, "*"))
		if err != nil || len(kept) != 1 {
			t.Fatalf("kept: %v %v", kept, err)
		}
		return kept[0]
	}
	kept := load()
	before, err := os.ReadFile(kept)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(kept, before[:len(before)/2], 0o600); err != nil {
		t.Fatal(err)
	}
	load()
	if after, err := os.ReadFile(kept); err != nil || len(after) != len(before) {
		t.Errorf("the damaged file stays: %d bytes of %d, %v", len(after), len(before), err)
	}
}
