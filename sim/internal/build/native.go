package build

import (
	"context"
	"path/filepath"
	"runtime/debug"

	"github.com/kvorum/kvorum/internal/testkit/wasmbuild/wasm"
)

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
	return wasm.Native(ctx, c.sources(), c.Root, nil, "test", "-c", "-vet=off", "-tags=integration,nightly", "-ldflags=-s -w", "-o", output, directory)
}
