package results

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/sim/internal/coverage"
	"github.com/kvorum/kvorum/sim/mutants"
)

// WritePages generates the pages about mutants and campaigns, and the figures in the README.
func (c Checkout) WritePages() error {
	pages, err := c.pages()
	for name, text := range pages {
		if old, _ := os.ReadFile(c.path(name)); string(old) != text {
			err = errors.Join(err, os.WriteFile(c.path(name), []byte(text), 0o644))
		}
	}
	return err
}

// figures is the format of the sentence about mutants in the project's README.
const figures = "Of %d [mutants](sim/MUTANTS.md), each with one deliberate bug, default seeds kill %d, " +
	"random tests kill %d more, only a directed test or run kills %d, %d survive, and %d were not run."

// pages returns the text of each generated file by its name.
func (c Checkout) pages() (map[string]string, error) {
	campaigns, err1 := ReadLines[Campaign](c.path(campaignsFile))
	list, err2 := mutants.Read(c.path(mutants.Directory))
	latest, err3 := c.Mutants()
	front, err4 := os.ReadFile(c.path(readme))
	if err := errors.Join(err1, err2, err3, err4); err != nil {
		return nil, err
	}
	list = slices.DeleteFunc(list, func(m mutants.Mutant) bool { return m.Harmless })
	rows := map[Status][]string{}
	for _, m := range list {
		r := latest[m.Name]
		rows[r.Status()] = append(rows[r.Status()], c.mutantRow(m, r))
	}
	old := regexp.MustCompile(strings.ReplaceAll(regexp.QuoteMeta(figures), "%d", `\d+`))
	sentence := fmt.Sprintf(figures, len(list), len(rows[Killed]), len(rows[KilledByRandomTest]),
		len(rows[Directed]), len(rows[Survived]), len(rows[NotRun]))
	if !old.Match(front) {
		return nil, fmt.Errorf("%s lacks the sentence: %s", readme, sentence)
	}
	return map[string]string{
		readme:        old.ReplaceAllLiteralString(string(front), sentence),
		mutantsPage:   mutantsText(rows),
		campaignsPage: campaignsText(campaigns),
	}, nil
}

func (c Checkout) mutantRow(m mutants.Mutant, r Mutant) string {
	link, _ := filepath.Rel(filepath.Dir(c.path(mutantsPage)), m.Path) // both are in the checkout
	return fmt.Sprintf("| [%s](%s) | %s | %d | %.0f | %s |\n", m.Name, link, r.Evidence(), r.Tried, r.HuntCPU, r.Commit)
}

const mutantsIntroduction = `# Which bugs the simulator finds

You want to know how good the tests are. Each mutant is a patch with one bug. It applies to the nodes, the clients and the simulator's own checks. A seed kills it if an oracle fails, and the same seed is good without it. [How to run them](../docs/simulator.md#test-the-simulator-with-mutants).

*Runs* counts the seeds of the simulator and of the [random tests](../docs/random-tests.md) that were run with the mutant; more seeds might kill a mutant that has survived them. *CPU seconds* also counts the seeds that were skipped, so it estimates what finding an unknown bug takes. A mutant is listed under whatever killed it first.

kvsim generates this page from [its data](results).

| result | mutants |
|---|---:|
`

func mutantsText(rows map[Status][]string) string {
	text, tables := mutantsIntroduction, ""
	for _, status := range Statuses() {
		text += fmt.Sprintf("| %s | %d |\n", status, len(rows[status]))
		if title := string(status); len(rows[status]) > 0 {
			tables += "\n## " + strings.ToUpper(title[:1]) + title[1:] +
				"\n\n| mutant | evidence | runs | CPU seconds | commit |\n|---|---|---:|---:|---|\n" +
				strings.Join(rows[status], "")
		}
	}
	return text + tables
}

const campaignsIntroduction = `# What the simulator has run

You want to know how much was simulated. [How to run new seeds](../docs/simulator.md#run-many-seeds), and [the bugs that were found](../docs/bugs-found.md). A seed gives another run after each change, so a result holds for its commit only. Older commits had weaker checks.

kvsim generates this page from [its data](results).

The %d recorded campaigns together: %s. The latest:

| date | commit | seeds | result | first failed check |
|---|---|---|---|---|
`

const campaignsShown = 10

func campaignsText(campaigns []Campaign) string {
	total, rows := map[string]int{}, ""
	var covered Campaign
	for i, c := range campaigns {
		for verdict, n := range c.Verdicts {
			total[verdict] += n
		}
		if c.Flags == "" && c.Coverage != nil {
			covered = c
		}
		if i >= len(campaigns)-campaignsShown {
			seeds := strings.TrimSpace(fmt.Sprintf("%d-%d %s", c.From, c.To, c.Flags))
			rows = fmt.Sprintf("| %s | %s | %s | %s | %s |\n",
				c.Date, c.Commit, seeds, joined("%[2]d %[1]s", c.Verdicts), joined("%d: %s", c.Failed)) + rows
		}
	}
	return fmt.Sprintf(campaignsIntroduction, len(campaigns), joined("%[2]d %[1]s", total)) + rows +
		coverageText(covered)
}

// joined formats each key with its value, in the order of the keys.
func joined[K string | uint64, V any](format string, m map[K]V) string {
	var list []string
	for _, key := range slices.Sorted(maps.Keys(m)) {
		list = append(list, fmt.Sprintf(format, key, m[key]))
	}
	return strings.Join(list, ", ")
}

func coverageText(c Campaign) string {
	if c.Coverage == nil {
		return ""
	}
	text := fmt.Sprintf("\n## Coverage\n\nThe seeds %d-%d executed %.1f %% of the statements of commit %s.\n\n"+
		"| package | statements | covered |\n|---|---:|---:|\n",
		c.From, c.To, coverage.Total(c.Coverage).Percent(), c.Commit)
	for _, name := range slices.Sorted(maps.Keys(c.Coverage)) {
		count := c.Coverage[name]
		text += fmt.Sprintf("| %s | %d | %.1f %% |\n",
			strings.TrimPrefix(name, "github.com/kvorum/kvorum/"), count.Statements, count.Percent())
	}
	return text
}
