package lab

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/patch"
	"github.com/kvorum/kvorum/internal/testkit/wasmbuild/wasm"
	"github.com/kvorum/kvorum/sim/internal/build"
	"github.com/kvorum/kvorum/sim/internal/vm"
	"github.com/kvorum/kvorum/sim/mutants"
	"github.com/kvorum/kvorum/sim/schedule"
)

// Patch identifies the patch that a program was built with.
type Patch = schedule.Patch

// PatchOf describes a patch by its path and its hash.
func PatchOf(path string, text []byte) *Patch {
	sum := sha256.Sum256(text)
	return &Patch{Path: path, SHA256: hex.EncodeToString(sum[:])}
}

// BuildError says that a patch does not apply, does not build, or changes no file that the
// simulated programs are built from. Nothing was run.
type BuildError struct{ Err error }

func (e *BuildError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *BuildError) Unwrap() error { return e.Err }

// NewPatched is like New, with a patch (a unified diff) applied to the simulated programs and to
// the simulator itself.
func NewPatched(ctx context.Context, c Config, text []byte) (*Lab, error) {
	changed, err := patchedBuild(ctx, c.Build, text)
	if err != nil {
		return nil, err
	}
	return newChanged(ctx, changed)
}

func newChanged(ctx context.Context, c build.Config) (*Lab, error) {
	built, err := build.All(ctx, c)
	if err != nil {
		return nil, &BuildError{fmt.Errorf("does not build: %w", err)}
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return nil, fmt.Errorf("no cache directory: %w", err)
	}
	directory, err := patchedCache(filepath.Join(cache, "kvorum", "patched-labs"), built.Hash)
	if err != nil {
		return nil, err
	}
	l := &Lab{worker: &worker{directory: directory}, sources: c, blocks: built.Blocks, counters: vm.Counters{}}
	if err := l.worker.install(ctx, c, built); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

// Identity is equal for two patched labs only if they have the same programs and simulator.
func (l *Lab) Identity() string { return l.worker.executable }

// Tests returns an executable with the Go tests in a directory of the project, built with the patch
// of this lab. The path must be absolute.
func (l *Lab) Tests(ctx context.Context, directory string) (string, error) {
	output := filepath.Join(l.worker.directory.Name(), fmt.Sprintf("%.8x.test", sha256.Sum256([]byte(directory))))
	once, _ := l.tests.LoadOrStore(directory, sync.OnceValue(func() error {
		return build.Tests(ctx, l.sources, directory, output)
	}))
	return output, once.(func() error)()
}

// patchedBuild returns the build configuration with the patch applied.
func patchedBuild(ctx context.Context, plain build.Config, text []byte) (build.Config, error) {
	changes, err := changesOf(ctx, plain.Root, text)
	if err != nil {
		return plain, &BuildError{fmt.Errorf("does not apply: %w", err)}
	}
	return changedBuild(ctx, plain, changes)
}

func changedBuild(ctx context.Context, plain build.Config, changes []patch.Change) (build.Config, error) {
	work := plain.Work
	if work == "" {
		cache, err := os.UserCacheDir()
		if err != nil {
			return plain, fmt.Errorf("no cache directory: %w", err)
		}
		work = filepath.Join(cache, "kvorum", "patched")
	}
	ready, err := patch.Write(changes, work)
	if err != nil {
		return plain, &BuildError{fmt.Errorf("does not apply: %w", err)}
	}
	changed := plain
	changed.Overlay, changed.Patches = ready.Overlay, slices.Concat(plain.Patches, ready.Patches)
	touches, err := touchesBuild(ctx, changes, plain, changed)
	if err != nil {
		return plain, &BuildError{fmt.Errorf("does not build: %w", err)}
	}
	if !touches {
		return plain, &BuildError{
			fmt.Errorf("changes nothing that the VMs run: none of %s is compiled into %s for wasip1",
				names(changes), strings.Join(build.Packages(), " or ")),
		}
	}
	return changed, nil
}

func changesOf(ctx context.Context, root string, text []byte) ([]patch.Change, error) {
	tree, err := patch.OpenTree(ctx, root)
	if err != nil {
		return nil, err
	}
	return tree.Changes(string(text))
}

// touchesBuild reports whether the patch changes a file that the programs are built from, before or
// after the patch. The kind of change does not matter: a changed comment counts too.
func touchesBuild(ctx context.Context, changes []patch.Change, before, after build.Config) (bool, error) {
	for _, side := range []struct {
		config build.Config
		has    func(patch.Change) bool
	}{
		{after, func(c patch.Change) bool { return !c.Deleted }},
		{before, func(c patch.Change) bool { return c.Deleted }},
	} {
		if !slices.ContainsFunc(changes, side.has) {
			continue
		}
		files, err := wasm.Files(ctx, wasm.Config{
			Root:    side.config.Root,
			Work:    side.config.Work,
			Patches: side.config.Patches,
			Overlay: side.config.Overlay,
		}, build.Packages()...)
		if err != nil {
			return false, err
		}
		if slices.ContainsFunc(changes, func(c patch.Change) bool { return side.has(c) && files[importPath(c)] }) {
			return true, nil
		}
	}
	return false, nil
}

// importPath is the name that package wasm uses for the file.
func importPath(c patch.Change) string {
	if c.Module == nil {
		return build.Module + "/" + c.File
	}
	return c.Module.Path + "/" + c.File
}

func names(changes []patch.Change) string {
	list := make([]string, 0, len(changes))
	for _, c := range changes {
		list = append(list, c.Name)
	}
	return strings.Join(list, ", ")
}

// Combined is a lab whose programs contain many mutants. To activate mutants, put their
// patch.Switch into Task.Env.
type Combined struct {
	*Lab
	patch.Combination
	// LeftOut has the mutants that need their own build, by name, each with the reason.
	LeftOut map[string]error
}

// NewCombined is like NewPatched, but builds many mutants into the same programs.
func NewCombined(ctx context.Context, c Config, list []mutants.Mutant) (*Combined, error) {
	tree, err := patch.OpenTree(ctx, c.Build.Root)
	if err != nil {
		return nil, err
	}
	all := &Combined{LeftOut: map[string]error{}}
	for _, m := range list {
		changes, err := tree.Changes(m.Patch)
		if err != nil {
			return nil, fmt.Errorf("%s (try kvsim refresh): %w", m.Name, err)
		}
		if err := all.Add(m.Name, changes); err != nil {
			all.LeftOut[m.Name] = err
		}
	}
	if c.Build, err = changedBuild(ctx, c.Build, all.Changes()); err == nil {
		all.Lab, err = newChanged(ctx, c.Build)
	}
	if err != nil {
		return nil, fmt.Errorf("the program with all mutants: %w", err)
	}
	return all, nil
}

// keptPatched is the number of patched programs that are kept in compiled form. Each takes a few
// hundred megabytes, and usually one bug is examined at a time.
const keptPatched = 4

// patchedCache creates and opens the cache directory of a patched program, and deletes the least
// recently used directories of other programs. The returned file holds a lock that keeps other
// processes from deleting the directory until the file is closed.
func patchedCache(directory, hash string) (*os.File, error) {
	own := filepath.Join(directory, hash)
	if err := os.MkdirAll(own, 0o755); err != nil {
		return nil, fmt.Errorf("cache of patched programs: %w", err)
	}
	opened, err := os.Open(own)
	if err != nil {
		return nil, fmt.Errorf("cache of patched programs: %w", err)
	}
	if err := errors.Join(syscall.Flock(int(opened.Fd()), syscall.LOCK_SH), os.Chtimes(own, time.Time{}, time.Now()),
		forget(directory, keptPatched)); err != nil {
		return nil, fmt.Errorf("cache of patched programs: %w", errors.Join(err, opened.Close()))
	}
	return opened, nil
}

func removeUnlessUsed(path string) error {
	directory, err := os.Open(path)
	if err != nil {
		return nil // another kvsim has deleted it
	}
	defer directory.Close()
	if syscall.Flock(int(directory.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) != nil {
		return nil
	}
	return os.RemoveAll(path)
}

// forget deletes all but the kept most recently used entries of a directory. It skips entries that
// are in use.
func forget(directory string, kept int) error {
	list, err := os.ReadDir(directory)
	if err != nil {
		return err
	}
	used := make(map[string]time.Time, len(list))
	for _, e := range list {
		info, err := e.Info()
		switch {
		case errors.Is(err, fs.ErrNotExist): // another kvsim has deleted it
		case err != nil:
			return err
		default:
			used[e.Name()] = info.ModTime()
		}
	}
	slices.SortFunc(list, func(a, b os.DirEntry) int { return used[b.Name()].Compare(used[a.Name()]) })
	for _, e := range list[min(kept, len(list)):] {
		if err := removeUnlessUsed(filepath.Join(directory, e.Name())); err != nil {
			return err
		}
	}
	return nil
}
