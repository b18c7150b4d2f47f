package results

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/kvorum/kvorum/sim/internal/coverage"
)

func TestPagesAgreeWithTheData(t *testing.T) {
	const project = Checkout("../..")
	pages, err := project.pages()
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range pages {
		if got, err := os.ReadFile(project.path(name)); err != nil || string(got) != want {
			t.Errorf("%s does not agree with the data (%v); run: go run ./cmd/kvsim refresh", name, err)
		}
	}
}

// checkout has one mutant, "bug", and no results.
func checkout(t *testing.T) Checkout {
	root, patch := t.TempDir(), &fstest.MapFile{Data: []byte("--- a/x\n+++ b/x\n@@ -1 +1 @@\n-a\n+b\n")}
	if err := os.CopyFS(root, fstest.MapFS{
		readme:                            {Data: fmt.Appendf(nil, figures, 9, 9, 9, 9, 9, 9)},
		"sim/mutants/bug.patch":           patch,
		"sim/mutants/harmless/fine.patch": patch,
	}); err != nil {
		t.Fatal(err)
	}
	return Checkout(root)
}

func expectText(t *testing.T, c Checkout, name, want string) {
	t.Helper()
	if got, err := os.ReadFile(c.path(name)); !strings.Contains(string(got), want) {
		t.Errorf("%q is not in %s (%v):\n%s", want, name, err, got)
	}
}

func TestOnlyDefaultSeedsCountAsKills(t *testing.T) {
	c := checkout(t)
	for _, step := range []struct {
		commit, flags, oracle, test string
		want                        Status
	}{
		{"a", "--grow", "", "", NotRun},
		{"a", "", "", "", Survived},
		{"a", "--grow", "exit", "", Directed},
		{"a", "", "", "", Directed},
		{"a", "", "exit", "", Killed},
		{"b", "--grow", "exit", "", Killed},
		{"b", "", "", "", Survived},
		{"b", "", "", "TestIt", Directed},
	} {
		err := c.AddMutant(Mutant{
			Name:     "bug",
			Origin:   Origin{Commit: step.commit, Flags: step.flags},
			Oracle:   step.oracle,
			KilledBy: step.test,
			Tried:    1,
		})
		if err != nil {
			t.Fatal(err)
		}
		n := map[Status]int{step.want: 1}
		expectText(t, c, readme, fmt.Sprintf(figures, 1, n[Killed], 0, n[Directed], n[Survived], n[NotRun]))
		expectText(t, c, mutantsPage, "| "+string(step.want)+" | 1 |")
	}
}

func TestCampaignsAddUp(t *testing.T) {
	c := checkout(t)
	for _, campaign := range []Campaign{
		{From: 11, To: 20, Verdicts: map[string]int{"good": 9, "failed": 1}, Failed: map[uint64]string{12: "exit"}},
		{
			From:     1,
			To:       5,
			Verdicts: map[string]int{"good": 5},
			Coverage: map[string]coverage.Count{"store": {Covered: 1, Statements: 4}},
		},
	} {
		if err := c.AddCampaign(campaign); err != nil {
			t.Fatal(err)
		}
	}
	if next, err := c.NextSeed(); next != 21 || err != nil {
		t.Errorf("the next seed is %d (%v), want 21", next, err)
	}
	for _, want := range []string{"1 failed, 14 good", "12: exit", "| store | 4 | 25.0 % |"} {
		expectText(t, c, campaignsPage, want)
	}
}
