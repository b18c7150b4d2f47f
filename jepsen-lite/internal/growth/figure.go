package growth

import (
	"fmt"

	lin "github.com/kvorum/kvorum/linearizability"
)

// Figure is one measured value together with its target, which is called the bar.
type Figure struct {
	Name    string  `json:"name"`
	Value   float64 `json:"value"`
	Unit    string  `json:"unit,omitempty"`
	Bar     float64 `json:"bar"`
	AtLeast bool    `json:"at_least,omitempty"` // Bar is the lowest acceptable value; otherwise it is the highest
	// Correctness is set if missing the bar means a wrong reply or another broken guarantee, and
	// not just poor performance.
	Correctness bool `json:"correctness,omitempty"`
	// Note says what the number should be compared with, or why it is bad.
	Note string `json:"note,omitempty"`
}

// Reached reports whether the value meets its target.
func (f Figure) Reached() bool {
	if f.AtLeast {
		return f.Value >= f.Bar
	}
	return f.Value <= f.Bar
}

func (f Figure) isWorse(than Figure) bool {
	if f.AtLeast {
		return f.Value < than.Value
	}
	return f.Value > than.Value
}

// String gives the value with its unit and note.
func (f Figure) String() string {
	text := withUnit(f.Value, f.Unit)
	if f.Note != "" {
		text += " (" + f.Note + ")"
	}
	return text
}

// BarText gives the bar with its unit.
func (f Figure) BarText() string {
	word := "at most "
	switch {
	case f.AtLeast:
		word = "at least "
	case f.Bar == 0:
		return "0"
	}
	return word + withUnit(f.Bar, f.Unit)
}

func withUnit(value float64, unit string) string {
	text := fmt.Sprintf("%.3g", value)
	if value >= 100 {
		text = fmt.Sprintf("%.0f", value)
	}
	if unit != "" {
		text += " " + unit
	}
	return text
}

func newWrongKeys() Figure {
	return Figure{Name: "keys with lost, doubled or wrong operations", Correctness: true}
}

// addWrongKeys counts the keys whose history is not proved to be linearizable.
func (f *Figure) addWrongKeys(r lin.Report) {
	for _, k := range r.Keys {
		if k.Verdict != lin.Linearizable {
			f.Value++
			f.Note = fmt.Sprintf("%s: key %q", k.Verdict, k.Key)
		}
	}
	if f.Value == 0 {
		f.Note = fmt.Sprintf("%d operations", r.Operations)
	}
}
