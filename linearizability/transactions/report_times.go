package transactions

import (
	"math"
	"time"

	"github.com/kvorum/kvorum/linearizability/internal/format"
)

// Dimensions of the timeline picture, in SVG pixels.
const (
	timesLeft   = 250
	timesWidth  = 780 // of the axis
	timesRight  = 100
	timesRow    = 26
	timesBar    = 14
	timesTop    = 8
	timesTicks  = 5
	minBarWidth = 4
)

// timesPicture shows when the transactions of a finding began and ended.
type timesPicture struct {
	Width, Height float64
	Rows          []timesPart
	Ticks         []tick
	Bottom        float64 // of the lines of the ticks
}

type timesPart struct {
	Title, Text string
	X, Y, W, H  float64
	Middle      float64 // of the row, for texts
	Class       string
}

type tick struct {
	X    float64
	Text string
}

// drawTimes draws a finding. Times in texts count from start.
func drawTimes(h History, f *Finding, start int64) timesPicture {
	first, last := int64(math.MaxInt64), int64(math.MinInt64)
	for _, number := range f.Transactions {
		t := &h.Transactions[number]
		first, last = min(first, t.Call), max(last, t.Call)
		if t.Outcome != Unknown {
			last = max(last, t.Return)
		}
	}
	last = max(last, first+1)
	u := f.unit(h, start)
	x := func(t int64) float64 { return timesLeft + timesWidth*float64(t-first)/float64(last-first) }
	p := timesPicture{Width: timesLeft + timesWidth + timesRight}
	for i, number := range f.Transactions {
		t := &h.Transactions[number]
		row := timesPart{
			Title: t.title(i + 1),
			X:     x(t.Call),
			Y:     timesTop + float64(i)*timesRow,
			H:     timesBar,
			Class: string(t.Outcome),
		}
		end := float64(timesLeft + timesWidth + timesRight/2)
		switch t.Outcome {
		case Unknown:
			row.Title += ", no reply"
		case NotApplied:
			row.Title += ", not applied"
			end = x(t.Return)
		default:
			end = x(t.Return)
		}
		row.W = max(end-row.X, minBarWidth)
		row.Text = u.Time(t.Call-start) + " .. " + t.returnText(u, start)
		row.Middle = row.Y + timesBar - 3
		p.Rows = append(p.Rows, row)
	}
	p.Bottom = timesTop + float64(len(p.Rows))*timesRow
	for i := range timesTicks + 1 {
		at := first + int64(float64(last-first)/timesTicks*float64(i))
		p.Ticks = append(p.Ticks, tick{x(at), format.RoundTo3(time.Duration(at - start))})
	}
	p.Height = p.Bottom + 22
	return p
}
