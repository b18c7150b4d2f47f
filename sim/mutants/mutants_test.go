package mutants

import (
	"context"
	"errors"
	"fmt"
	"go/parser"
	"go/printer"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/patch"
)

const projectRoot = "../.."

var sharedTree = sync.OnceValues(func() (*patch.Tree, error) {
	return patch.OpenTree(context.Background(), projectRoot)
})

func open(t *testing.T) (*patch.Tree, *patch.Checker) {
	t.Helper()
	tree, err := sharedTree()
	if err != nil {
		t.Fatal(err)
	}
	checker, err := tree.OpenChecker(t.Context(), "./cmd/kvorum", "github.com/kvorum/kvorum/client/...",
		"./sim/counters")
	if err != nil {
		t.Fatal(err)
	}
	return tree, checker
}

func all(t *testing.T) []Mutant {
	t.Helper()
	list, err := Read(".")
	if err != nil {
		t.Fatal(err)
	}
	return list
}

// code returns the source of a Go file without its comments.
func code(source string) (string, error) {
	set := token.NewFileSet()
	f, err := parser.ParseFile(set, "", source, parser.SkipObjectResolution) // without comments
	if err != nil {
		return "", err
	}
	var b strings.Builder
	err = printer.Fprint(&b, set, f)
	return strings.Join(strings.Fields(b.String()), " "), err
}

// changesCode reports whether the changes affect code and not only comments.
func changesCode(changes []patch.Change) (bool, error) {
	for _, c := range changes {
		before, err1 := code(c.Before)
		after, err2 := code(c.After)
		if err := errors.Join(err1, err2); err != nil || before != after {
			return true, err
		}
	}
	return false, nil
}

func TestAllApplyAndCompileTogether(t *testing.T) {
	t.Parallel()
	tree, checker := open(t)
	var together patch.Combination
	for _, m := range all(t) {
		changes, err := tree.Changes(m.Patch)
		if err != nil {
			t.Errorf("%s: %v\ntry: go run ./cmd/kvsim refresh", m.Name, err)
			continue
		}
		if different, err := changesCode(changes); err != nil || !different {
			t.Errorf("%s: changes code: %v (%v)", m.Name, different, err)
		}
		if err := together.Add(m.Name, changes); err != nil {
			t.Logf("%s needs a build of its own: %v", m.Name, err)
		}
	}
	if err := checker.Check(together.Changes()); err != nil {
		t.Error(err)
	}
}

func TestHeadersAreValid(t *testing.T) {
	tests, err := Tests(projectRoot)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range RandomTests() {
		if tests[name] == nil {
			t.Errorf("the random test %s does not exist", name)
		}
	}
	for _, m := range all(t) {
		if m.Breaks == "" {
			t.Errorf("%s does not say what it breaks", m.Name)
		}
		if slices.Contains([]string{"raft", "disk", "read", "outcome", "store"}, m.Class) == m.Harmless {
			t.Errorf("%s is of class %q", m.Name, m.Class)
		}
		if _, err := os.Stat(filepath.Join(projectRoot, m.KilledBy)); err != nil && tests[m.KilledBy] == nil {
			t.Errorf("%s is said to be killed by %s, which does not exist", m.Name, m.KilledBy)
		}
	}
}

// TestBadPatchesAreReported: the checks above find patches that do not apply, do not compile or
// change no code.
func TestBadPatchesAreReported(t *testing.T) {
	t.Parallel()
	tree, checker := open(t)
	edit := func(old, new string) []patch.Change {
		changes, err := tree.Changes(
			"--- a/store/table.go\n+++ b/store/table.go\n@@ -1 +1 @@\n-package store\n+package store // here\n")
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(changes[0].Before, old) {
			t.Fatalf("%q is gone: choose another text", old)
		}
		changes[0].After = strings.Replace(changes[0].Before, old, new, 1)
		return changes
	}
	for old, new := range map[string]string{
		"changed.Version++": "changed.Version +=  1",
		"return &changed":   "return nil",
	} {
		if different, err := changesCode(edit(old, new)); !different || err != nil {
			t.Errorf("%q: other code was not seen (%v)", new, err)
		}
	}
	different, err := changesCode(edit("changed := *t\n", "changed := *t // a comment\n\n"))
	if different || err != nil {
		t.Errorf("comments and blank lines count as code (%v)", err)
	}
	for old, want := range map[string]string{
		"changed := *t\n":       "undefined: changed",
		"slices.Clone(members)": "declared and not used",
		"return &changed":       "missing return",
	} {
		new := map[string]string{"slices.Clone(members)": "members; unused := 1"}[old]
		if err := checker.Check(edit(old, new)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q away: %v, want %q", old, err, want)
		}
	}
	if err := checker.Check(edit("changed := *t\n", "changed := *t\n\n")); err != nil {
		t.Errorf("good code was refused: %v", err)
	}
	if _, err := parser.ParseFile(token.NewFileSet(), "", edit("return &changed", "return &")[0].After, 0); err == nil {
		t.Error("broken syntax parses")
	}
}

func TestGuardsHaveMutants(t *testing.T) {
	list := all(t)
	for guard := 1; guard <= 15; guard++ {
		prefix := fmt.Sprintf("guard-g%d-", guard)
		if guard != 9 && !slices.ContainsFunc(list, func(m Mutant) bool { return strings.HasPrefix(m.Name, prefix) }) {
			t.Errorf("no patch removes guard G%d", guard)
		}
	}
}
