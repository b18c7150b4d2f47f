//go:build integration

package main

import (
	"os/exec"
	"testing"
)

func TestLinksBetweenPackagedPages(t *testing.T) {
	root := t.TempDir()
	out, err := exec.CommandContext(t.Context(), "python3", "../../deploy/release/pages.py", root).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	checkLinks(t, pagesUnder(t, root))
}
