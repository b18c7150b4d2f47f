package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestImageKnowsItsCommit runs the part of the Dockerfile that finds the commit, in directories as
// a build gets them.
func TestImageKnowsItsCommit(t *testing.T) {
	raw, err := os.ReadFile("../../Dockerfile")
	if err != nil {
		t.Fatal(err)
	}
	_, script, found := strings.Cut(strings.ReplaceAll(string(raw), "\\\n", "\n"), "RUN commit=")
	script, _, more := strings.Cut(script, "CGO_ENABLED=0 go build")
	if !found || !more {
		t.Fatal("the Dockerfile no longer finds the commit where this test looks for it")
	}
	const commit, other = "98c049057919f36b7b87d27e1e1e0ad0cdd16a36", "1111111111111111111111111111111111111111"
	for name, test := range map[string]struct {
		files    map[string]string
		revision string
		want     string
	}{
		"on a branch": {
			map[string]string{
				"HEAD":           "ref: refs/heads/a/b\n",
				"refs/heads/a/b": commit + "\n",
				"packed-refs":    other + " refs/heads/a/b\n",
			},
			"",
			commit,
		},
		"after git gc": {
			map[string]string{
				"HEAD": "ref: refs/heads/main\n",
				"packed-refs": "# pack-refs\n" + other + " refs/heads/main2\n" + commit +
					" refs/heads/main\n^" + other + "\n",
			},
			"",
			commit,
		},
		"detached":          {map[string]string{"HEAD": commit + "\n"}, "", commit},
		"nothing committed": {map[string]string{"HEAD": "ref: refs/heads/main\n"}, "", ""},
		"no clone":          {nil, "", ""},
		"told":              {map[string]string{"HEAD": other + "\n"}, commit, commit},
	} {
		directory := t.TempDir()
		for file, text := range test.files {
			path := filepath.Join(directory, ".git", file)
			if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		got, err := shell(t, "sh", "cd \"$DIRECTORY\"; commit="+script+`printf %s "$commit"`,
			"DIRECTORY="+directory, "REVISION="+test.revision)
		if err != nil || got != test.want {
			t.Errorf("%s: %q, want %q: %v", name, got, test.want, err)
		}
	}
}
