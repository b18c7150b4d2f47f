package kvsim

import (
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/kvorum/kvorum/internal/testkit/testrun"
	"github.com/kvorum/kvorum/sim/internal/build"
	"github.com/kvorum/kvorum/sim/internal/coverage"
	"github.com/kvorum/kvorum/sim/internal/lab"
)

func printCoverage(w io.Writer, packages map[string]coverage.Count) {
	t := tabwriter.NewWriter(w, 0, 4, 2, ' ', 0)
	row := func(name string, c coverage.Count) {
		fmt.Fprintf(t, "%s\t%10d\t%5.1f %%\n", name, c.Statements, c.Percent())
	}
	fmt.Fprintln(t, "\npackage\tstatements\tcovered")
	for _, name := range slices.Sorted(maps.Keys(packages)) {
		row(strings.TrimPrefix(name, build.Module+"/"), packages[name])
	}
	row("all", coverage.Total(packages))
	_ = t.Flush()
}

// writeCoverage only prints an error, so that the result of a long campaign is not lost.
func (p *program) writeCoverage(directory string, profile coverage.Profile) {
	name := filepath.Join(directory, lab.CoverageFile)
	if err := testrun.WriteFile(name, profile.Write); err != nil {
		p.say("%v", err)
		return
	}
	p.say("see the coverage: go tool cover -html %s", name)
}
