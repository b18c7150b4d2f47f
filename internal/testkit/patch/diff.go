package patch

import (
	"fmt"
	"slices"
	"strings"
)

// contextLines is the number of unchanged lines before and after a change, as in git diff.
const contextLines = 3

// edit replaces the lines from..to-1, counted from 0.
type edit struct {
	from, to int
	added    []string
}

// diffOf returns the edits of one file as a unified diff. It is an error if they overlap.
func diffOf(name string, old []string, edits []edit) (string, error) {
	slices.SortStableFunc(edits, func(a, b edit) int { return a.from - b.from })
	diff, growth := fmt.Sprintf("--- a/%s\n+++ b/%[1]s\n", name), 0
	for len(edits) > 0 {
		from := max(edits[0].from-contextLines, 0)
		body, copied, newFrom := "", from, from+growth
		for ; len(edits) > 0 && edits[0].from <= copied+2*contextLines; edits = edits[1:] {
			e := edits[0]
			if e.from < copied {
				return "", fmt.Errorf("two changes match %s:%d", name, e.from+1)
			}
			body += prefixed(" ", old[copied:e.from]) + prefixed("-", old[e.from:e.to]) + prefixed("+", e.added)
			copied, growth = e.to, growth+len(e.added)-(e.to-e.from)
		}
		to := min(copied+contextLines, len(old))
		diff += fmt.Sprintf("@@ -%s +%s @@\n%s%s",
			rangeOf(from, to), rangeOf(newFrom, to+growth), body, prefixed(" ", old[copied:to]))
	}
	return diff, nil
}

func prefixed(op string, lines []string) string {
	var b strings.Builder
	for _, l := range lines {
		b.WriteString(op + l)
		if !strings.HasSuffix(l, "\n") {
			b.WriteString("\n\\ No newline at end of file\n")
		}
	}
	return b.String()
}

// rangeOf formats the lines from..to-1, counted from 0, for the header of a hunk.
func rangeOf(from, to int) string {
	if from == to {
		return fmt.Sprintf("%d,0", from)
	}
	return fmt.Sprintf("%d,%d", from+1, to-from)
}
