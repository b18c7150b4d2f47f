package archtest

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// TestEachLimitHasATestThatReachesIt compares the flags that set limits with the table that says
// which test reaches each limit.
func TestEachLimitHasATestThatReachesIt(t *testing.T) {
	section := func(page, heading string) string {
		text, err := os.ReadFile("../../docs/" + page)
		_, rest, found := strings.Cut(string(text), "# "+heading+"\n")
		if !found {
			t.Fatalf("%s has no section %q (%v)", page, heading, err)
		}
		rest, _, _ = strings.Cut(rest, "\n#")
		return rest
	}
	table := section("random-tests.md", "Which test reaches each limit")
	flagOfRow := regexp.MustCompile("(?m)^\\| (`--[a-z-]+`)")
	for _, heading := range []string{"Limits", "Automatic splits", "Times", "Raft, disk and batching"} {
		rows := flagOfRow.FindAllStringSubmatch(section("configuration.md", heading), -1)
		if len(rows) == 0 {
			t.Errorf("the section %q of configuration.md has no flags", heading)
		}
		for _, row := range rows {
			if !strings.Contains(table, row[1]) {
				t.Errorf("docs/random-tests.md does not say which test reaches %s", row[1])
			}
		}
	}
}
