package archtest

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestPatternsMatchTests: each pattern after -run or -skip in the build files names tests that
// exist. A renamed test would otherwise be run, or skipped, without notice.
func TestPatternsMatchTests(t *testing.T) {
	names := testNames(t)
	for _, file := range []string{"Makefile", ".ci/run", ".ci/nightly"} {
		text, err := os.ReadFile(filepath.Join(root, file))
		if err != nil {
			t.Fatal(err)
		}
		for _, pattern := range testPatterns(string(text)) {
			if !matchesAny(t, pattern, names) {
				t.Errorf("%s: no test matches %q", file, pattern)
			}
		}
	}
}

func TestPatternOfARenamedTestIsReported(t *testing.T) {
	patterns := testPatterns(
		`go test -skip '^Test(Old|New)$' . && go test -run "^TestMain\$$/^(case)$" .; go test -run '^$' -bench .`)
	want := []string{"^TestOld$", "^TestNew$", "^TestMain$"}
	if strings.Join(patterns, " ") != strings.Join(want, " ") {
		t.Fatalf("%q, want %q", patterns, want)
	}
	names := []string{"TestNew", "TestMain"}
	if matchesAny(t, patterns[0], names) || !matchesAny(t, patterns[1], names) {
		t.Error("the pattern of a missing test matches, or that of a present one does not")
	}
}

// testPatterns finds the patterns after -run and -skip, one for each alternative of a group.
// Subtests, variables and patterns for no test at all are left out.
func testPatterns(text string) (patterns []string) {
	text = strings.ReplaceAll(text, `\$$`, "$") // make and the shell unescape it
	text = strings.ReplaceAll(text, "$$", "$")
	for _, m := range regexp.MustCompile(`-(?:run|skip)[ =](?:'([^']+)'|"([^"]+)"|([^ '"]+))`).
		FindAllStringSubmatch(text, -1) {
		pattern, _, _ := strings.Cut(m[1]+m[2]+m[3], "/")
		if pattern == "^$" || regexp.MustCompile(`\$[(\w]`).MatchString(pattern) {
			continue
		}
		before, group, grouped := strings.Cut(pattern, "(")
		if !grouped {
			patterns = append(patterns, pattern)
			continue
		}
		group, after, _ := strings.Cut(group, ")")
		for _, alternative := range strings.Split(group, "|") {
			patterns = append(patterns, before+alternative+after)
		}
	}
	return patterns
}

func matchesAny(t *testing.T, pattern string, names []string) bool {
	t.Helper()
	expression, err := regexp.Compile(pattern)
	if err != nil {
		t.Errorf("%q: %v", pattern, err)
		return true
	}
	for _, name := range names {
		if expression.MatchString(name) {
			return true
		}
	}
	return false
}

// testNames lists the tests of all modules in the repository.
func testNames(t *testing.T) (names []string) {
	t.Helper()
	declaration := regexp.MustCompile(`(?m)^func (Test\w+)\(`)
	err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path)
		for _, m := range declaration.FindAllSubmatch(text, -1) {
			names = append(names, string(m[1]))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}
