package patch

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

func TestRefreshFollowsTheCode(t *testing.T) {
	const (
		comments = "# breaks: a promise\n# killed-by: TestIt\n"
		stale    = comments + "--- a/old.go\n+++ b/old.go\n@@ -1,5 +1,6 @@\n a\n-b\n+B\n c\n d\n+D\n e\n"
	)
	type files map[string]string // each letter is a line
	lines := func(letters string) string { return strings.Join(strings.Split(letters, ""), "\n") + "\n" }
	for name, c := range map[string]struct {
		now, want files
		refused   string
	}{
		"still applies": {now: files{"old.go": "xabcde"}, want: files{"old.go": "xaBcdDe"}},
		"moved": {
			now:  files{"old.go": "b", "p/new.go": "xabcde", "p/new_test.go": "abcde"},
			want: files{"p/new.go": "xaBcdDe"},
		},
		"other context": {now: files{"old.go": "xbyyyyyyyde"}, want: files{"old.go": "xByyyyyyydDe"}},
		"in two files":  {now: files{"one.go": "abc", "two.go": "de"}, want: files{"one.go": "aBc", "two.go": "dDe"}},
		"copied": {
			now:     files{"one.go": "abcde", "two.go": "abcde"},
			refused: "2 places match, such as one.go:2 and two.go:2",
		},
		"line is gone":        {now: files{"old.go": "axcde"}, refused: "no place matches"},
		"insertion is unsure": {now: files{"old.go": "abcdxe"}, refused: "no place matches"},
	} {
		t.Run(name, func(t *testing.T) {
			tree, content := &Tree{root: t.TempDir()}, fstest.MapFS{}
			for name, letters := range c.now {
				content[name] = &fstest.MapFile{Data: []byte(lines(letters))}
			}
			if err := os.CopyFS(tree.root, content); err != nil {
				t.Fatal(err)
			}
			text, err := tree.Refresh(stale)
			if c.refused != "" {
				if err == nil || !strings.Contains(err.Error(), c.refused) {
					t.Errorf("%v, want %q", err, c.refused)
				}
				return
			}
			if err != nil || !strings.HasPrefix(text, comments) || (text == stale) != (name == "still applies") {
				t.Fatalf("%v\n%s", err, text)
			}
			changes, err := tree.Changes(text)
			if err != nil || len(changes) != len(c.want) {
				t.Fatalf("%v\n%s", err, text)
			}
			for _, change := range changes {
				if change.After != lines(c.want[change.Name]) {
					t.Errorf("%s becomes %q, want %s", change.Name, change.After, c.want[change.Name])
				}
			}
		})
	}
}
