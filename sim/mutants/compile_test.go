//go:build integration

package mutants

import "testing"

// TestEachCompilesAlone finds what the combined program hides, such as an import that is not used.
func TestEachCompilesAlone(t *testing.T) {
	tree, checker := open(t)
	for _, m := range all(t) {
		changes, err := tree.Changes(m.Patch)
		if err == nil {
			err = checker.Check(changes)
		}
		if err != nil {
			t.Errorf("%s: %v", m.Name, err)
		}
	}
}
