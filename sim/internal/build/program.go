package build

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"

	"github.com/kvorum/kvorum/internal/atomicfile"
	"github.com/kvorum/kvorum/internal/testkit/wasmbuild/wasm"
	"github.com/kvorum/kvorum/sim/internal/optimize"
)

// Program builds one main package of the module for WebAssembly.
func Program(ctx context.Context, c Config, pkg string) ([]byte, error) {
	return program(ctx, c, c.Overlay, pkg)
}

// program is like Program, but uses the overlay sources instead of c.Overlay.
func program(ctx context.Context, c Config, sources map[string]string, pkg string) ([]byte, error) {
	linked, err := link(ctx, c, sources, pkg)
	if err != nil {
		return nil, err
	}
	return optimize.Program(linked)
}

func link(ctx context.Context, c Config, sources map[string]string, pkg string) ([]byte, error) {
	overlay, err := c.toolchain(ctx)
	if err != nil {
		return nil, err
	}
	maps.Copy(overlay, sources)
	directory, err := os.MkdirTemp("", "kvsim-build-*")
	if err != nil {
		return nil, fmt.Errorf("build %s: %w", pkg, err)
	}
	defer os.RemoveAll(directory)
	name := filepath.Join(directory, "program.wasm")
	last, err := c.last(pkg)
	if err != nil {
		return nil, err
	}
	before := readKept(last)
	if before != nil { // the go command links the program only if something has changed
		if err := os.WriteFile(name, before, 0o700); err != nil {
			return nil, fmt.Errorf("build %s: %w", pkg, err)
		}
	}
	config := wasm.Config{
		Root:    c.Root,
		Work:    c.Work,
		Patches: c.Patches,
		Overlay: overlay,
		Flags:   []string{"-ldflags=-s -w", "-buildvcs=false"},
	}
	if err := wasm.Build(ctx, config, pkg, name); err != nil {
		return nil, err
	}
	built, err := os.ReadFile(name)
	if err == nil && len(c.Patches)+len(c.Overlay) == 0 && !bytes.Equal(before, built) {
		err = keep(last, built)
	}
	return built, err
}

// last returns the path of the file that keeps the most recently linked version of a program. It is
// needed because the go command caches compiled packages, but not linked programs.
func (c Config) last(pkg string) (string, error) {
	work, err := c.work()
	if err != nil {
		return "", err
	}
	root, err := filepath.Abs(c.Root)
	if err != nil {
		return "", fmt.Errorf("build %s: %w", pkg, err)
	}
	sum := sha256.Sum256([]byte(root + "\x00" + pkg))
	return filepath.Join(work, "linked-"+hex.EncodeToString(sum[:8])), nil
}

// readKept returns the program that keep has saved, or nil if it is missing or damaged. It verifies
// a checksum, because the go command checks only the build id and would reuse a damaged file.
func readKept(name string) []byte {
	b, err := os.ReadFile(name)
	n := len(b) - sha256.Size
	if err != nil || n < 0 || sha256.Sum256(b[:n]) != [sha256.Size]byte(b[n:]) {
		return nil
	}
	return b[:n]
}

// keep saves a program and its SHA-256.
func keep(name string, program []byte) error {
	sum := sha256.Sum256(program)
	return atomicfile.Write(name, slices.Concat(program, sum[:]), 0o600)
}

func (c Config) sources() wasm.Config {
	return wasm.Config{Root: c.Root, Work: c.Work, Patches: c.Patches, Overlay: c.Overlay}
}

// Simulator builds kvsim itself with the changes of c, and with the engine of the running program.
// output is an absolute path.
func Simulator(ctx context.Context, c Config, output string) error {
	defer c.While("building kvsim with the same changes")()
	module, main := c.Root, "./cmd/kvsim"
	var env []string
	if info, ok := debug.ReadBuildInfo(); ok && info.Main.Path == Module+"/sim/wasmtime" {
		module, main = filepath.Join(c.Root, "sim", "wasmtime"), "./kvsim"
		for _, s := range info.Settings {
			if s.Key == "CGO_CFLAGS" { // where the headers of Wasmtime are
				env = append(env, s.Key+"="+s.Value)
			}
		}
	}
	return wasm.Native(ctx, c.sources(), module, env, "build", "-buildvcs=false", "-ldflags=-s -w", "-o", output, main)
}

// Tests builds the tests of all tiers in a directory with the changes of c. Both paths are
// absolute.
func Tests(ctx context.Context, c Config, directory, output string) error {
	defer c.While("building the tests of %s", filepath.Base(directory))()
	root, err := filepath.Abs(c.Root)
	if err != nil {
		return err
	}
	relative, err := filepath.Rel(root, directory)
	if err != nil {
		return err
	}
	// The go command finds a package of the client module only by its import path.
	return wasm.Native(ctx, c.sources(), c.Root, nil, "test", "-c", "-vet=off", "-tags=integration,nightly",
		"-ldflags=-s -w", "-o", output, Module+"/"+filepath.ToSlash(relative))
}
