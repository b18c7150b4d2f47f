//go:build wasip1builds

package mutants

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/wasmbuild/wasm"
	"github.com/kvorum/kvorum/sim/patch"
)

// batch is a set of patches that can be built together, because they change different places.
type batch struct {
	names   []string
	changes map[string]patch.Change // the last change of each file
}

func (b batch) list() (all []patch.Change) {
	for _, c := range b.changes {
		all = append(all, c)
	}
	return all
}

// TestAllBuildForWasip1 builds the simulated programs with all patches. It combines patches, so
// that a few builds are enough, but these still take minutes. Therefore it needs a build tag (make
// mutant-builds). TestAllApplyAndCompile always runs, and checks the types for this computer.
func TestAllBuildForWasip1(t *testing.T) {
	tree := open(t)
	checker, err := tree.OpenChecker(t.Context(), "./replica/...", "./shardrouter", "./client", "./client/lock", "./membership", "./node")
	if err != nil {
		t.Fatal(err)
	}
	var batches []batch
	for _, m := range slices.Concat(List(), Harmless()) {
		batches = place(t, tree, checker, batches, m)
	}
	for i, b := range batches {
		t.Logf("build %d of %d: %s", i+1, len(batches), strings.Join(b.names, " "))
		ready, err := patch.Write(b.list(), t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		config := wasm.Config{Root: projectRoot, Work: t.TempDir(), Patches: ready.Patches, Overlay: ready.Overlay, Flags: []string{"-trimpath"}}
		for _, pkg := range []string{"./shardrouter", "./client"} {
			if err := wasm.Build(t.Context(), config, pkg, filepath.Join(t.TempDir(), "package.a")); err != nil {
				t.Errorf("one of %v: %v", b.names, err)
			}
		}
	}
}

// place adds a patch to the first batch in which it does not conflict with others.
func place(t *testing.T, tree *patch.Tree, checker *patch.Checker, batches []batch, m Mutant) []batch {
	for i, b := range batches {
		changes, err := apply(tree.With(b.list()), m)
		if err != nil || checker.Check(together(b, changes).list()) != nil {
			continue
		}
		batches[i] = together(b, changes)
		batches[i].names = append(batches[i].names, m.Name)
		return batches
	}
	changes, err := apply(tree, m)
	if err != nil {
		t.Fatal(err)
	}
	b := together(batch{}, changes)
	b.names = []string{m.Name}
	return append(batches, b)
}

func together(b batch, changes []patch.Change) batch {
	all := map[string]patch.Change{}
	for name, c := range b.changes {
		all[name] = c
	}
	for _, c := range changes {
		all[c.Name] = c
	}
	return batch{b.names, all}
}
