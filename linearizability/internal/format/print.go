package format

import (
	"fmt"
	"io"
	"time"
)

// Count gives a number with its noun: 1 key, 2 keys.
func Count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// Unit is the unit in which times are shown.
type Unit struct {
	name   string
	length float64 // ns
	digits int
}

// UnitOf returns a suitable unit for a history that lasts span nanoseconds. A handwritten history
// may last only a few nanoseconds.
func UnitOf(span int64) Unit {
	switch {
	case span < 10_000:
		return Unit{"ns", 1, 0}
	case span < 10_000_000:
		return Unit{"us", 1e3, 3}
	}
	return Unit{"ms", 1e6, 3}
}

// Time gives a time in nanoseconds as text.
func (u Unit) Time(t int64) string {
	return fmt.Sprintf("%.*f %s", u.digits, float64(t)/u.length, u.name)
}

// RoundTo3 formats a duration, rounded to three significant digits.
func RoundTo3(d time.Duration) string {
	unit := time.Duration(1)
	for d/unit >= 1000 || d/unit <= -1000 {
		unit *= 10
	}
	return d.Round(unit).String()
}

// Printer writes text and keeps the first error, so that callers need to check only once.
type Printer struct {
	w   io.Writer
	Err error
}

// NewPrinter returns a Printer.
func NewPrinter(w io.Writer) *Printer { return &Printer{w: w} }

// Printf writes, unless there has been an error.
func (p *Printer) Printf(format string, args ...any) {
	if p.Err == nil {
		_, p.Err = fmt.Fprintf(p.w, format, args...)
	}
}
