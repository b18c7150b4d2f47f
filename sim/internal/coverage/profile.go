package coverage

import (
	"bufio"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
)

// Profile says which blocks were executed. Both maps are keyed by the file names given to
// Instrument.
type Profile struct {
	Blocks   map[string][]Block
	Counters map[string][]byte // has no entry for a file that is not linked into any program
}

// Count is a number of statements, and how many of them were executed.
type Count struct {
	Covered    int `json:"covered"`
	Statements int `json:"statements"`
}

// Percent returns the percentage of the statements that were executed.
func (c Count) Percent() float64 { return 100 * float64(c.Covered) / float64(max(1, c.Statements)) }

// Total is the sum of all packages.
func Total(packages map[string]Count) (total Count) {
	for _, c := range packages {
		total = Count{total.Covered + c.Covered, total.Statements + c.Statements}
	}
	return total
}

func (p Profile) counter(file string, block int) int {
	if block >= len(p.Counters[file]) {
		return 0
	}
	return int(p.Counters[file][block])
}

// Packages counts the statements by import path.
func (p Profile) Packages() map[string]Count {
	packages := map[string]Count{}
	for file, blocks := range p.Blocks {
		c := packages[path.Dir(file)]
		for i, b := range blocks {
			c.Statements += b.Statements
			c.Covered += b.Statements * p.counter(file, i)
		}
		packages[path.Dir(file)] = c
	}
	return packages
}

// Write writes the format that "go tool cover" reads.
func (p Profile) Write(w io.Writer) error {
	out := bufio.NewWriter(w)
	fmt.Fprintln(out, "mode: set")
	for _, file := range slices.Sorted(maps.Keys(p.Blocks)) {
		for i, b := range p.Blocks[file] {
			fmt.Fprintf(out, "%s:%d.%d,%d.%d %d %d\n",
				file, b.Start.Line, b.Start.Column, b.End.Line, b.End.Column, b.Statements, p.counter(file, i))
		}
	}
	return out.Flush()
}
