package overlap

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

// Print writes the table as a matrix of at most 100 columns, and then names its zeros.
func (t Table) Print(w io.Writer) {
	fmt.Fprintln(w, "\nhow often two features met, at the same time on the same shard (k: thousands, M: millions)")
	for i, a := range features() {
		fmt.Fprintf(w, "%-13s", a)
		for _, b := range features()[:i] {
			fmt.Fprintf(w, " %3s", short(t[pair(a, b)]))
		}
		if i < len(features())-1 { // the heading of the column below
			fmt.Fprintf(w, " %s", a)
		}
		fmt.Fprintln(w)
	}
	t.printZeros(w)
}

// short rounds a number down to three characters.
func short(n int) string {
	switch {
	case n < 1000:
		return fmt.Sprint(n)
	case n < 100_000:
		return fmt.Sprintf("%dk", n/1000)
	case n < 1_000_000:
		return fmt.Sprintf(".%dM", n/100_000)
	}
	return fmt.Sprintf("%dM", n/1_000_000)
}

// printZeros names each pair once, under the feature that has more zeros.
func (t Table) printZeros(w io.Writer) {
	left := features()
	neverMet := func(a Feature) (others []string) {
		for _, b := range left {
			if a != b && t[pair(a, b)] == 0 {
				others = append(others, string(b))
			}
		}
		return others
	}
	fmt.Fprintf(w, "\n%d of %d pairs never met\n", len(t.Missing()), len(Table{}.Missing()))
	for {
		rarest := slices.MaxFunc(left, func(a, b Feature) int { return len(neverMet(a)) - len(neverMet(b)) })
		others := neverMet(rarest)
		if len(others) == 0 {
			return
		}
		fmt.Fprintf(w, "%-14s %s\n", rarest+":", strings.Join(others, ", "))
		left = slices.DeleteFunc(left, func(f Feature) bool { return f == rarest })
	}
}
