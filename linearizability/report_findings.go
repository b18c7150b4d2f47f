package linearizability

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/kvorum/kvorum/linearizability/internal/format"
)

// UnknownTime is the value of Finding.At if the time of the failure is not known.
const UnknownTime = math.MaxInt64

// Finding is one failure of a run. The report's page lists the findings first.
type Finding struct {
	At   int64 // nanoseconds on the clock of the operations, or UnknownTime
	Text string
}

const (
	maxFindings     = 8   // on the page
	maxShownFinding = 400 // bytes of text
)

// findings returns r.Findings together with one finding for each key that has a violation, sorted
// by time.
func (r Report) findings() []Finding {
	list := slices.Clone(r.Findings)
	for i := range r.Keys {
		if k := &r.Keys[i]; k.Verdict == Violation || k.Verdict == Disagreement {
			list = append(list, k.finding())
		}
	}
	slices.SortStableFunc(list, func(a, b Finding) int { return cmp.Compare(a.At, b.At) })
	return list
}

// finding names the reply that makes the violation visible.
func (k *KeyReport) finding() Finding {
	last := k.VisibleWith()
	if last == nil {
		return Finding{UnknownTime, fmt.Sprintf("key %s: its operations are not linearizable", format.Quote(k.Key))}
	}
	return Finding{
		last.Return,
		fmt.Sprintf("key %s: no valid order remains after this reply to client %d: %s",
			format.Quote(k.Key), last.Client, last),
	}
}

// findingRow is a finding as the page shows it.
type findingRow struct {
	Number     int
	When, Text string
}

// findingRows numbers the first findings. Their times count from start.
func findingRows(list []Finding, start int64) (rows []findingRow) {
	for i, f := range list[:min(len(list), maxFindings)] {
		row := findingRow{Number: i + 1, Text: format.Clip(f.Text, maxShownFinding)}
		if f.At != UnknownTime {
			row.When = format.RoundTo3(time.Duration(f.At - start))
		}
		rows = append(rows, row)
	}
	return rows
}
