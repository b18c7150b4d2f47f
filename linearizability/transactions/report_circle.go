package transactions

import (
	"math"

	"github.com/kvorum/kvorum/linearizability/internal/format"
)

// Dimensions of the picture of a cycle, in SVG pixels.
const (
	boxWidth       = 290
	boxGapX        = 270 // space for the label of an arrow
	boxGapY        = 110
	boxLine        = 18
	boxTitle       = 26
	maxBoxLines    = 6
	maxBoxText     = 42 // bytes of one line
	margin         = 2
	arrowGap       = 6 // between arrow and box
	maxPictureSize = 6 // transactions
)

// circlePicture shows transactions as boxes, and an arrow from each one to the next.
type circlePicture struct {
	Width, Height float64
	Boxes         []box
	Arrows        []arrow
}

type box struct {
	X, Y, W, H float64
	Title      string
	Lines      []boxText
}

type boxText struct {
	X, Y       float64
	Text, Full string
	Involved   bool // the operation's key occurs in one of the cycle's dependencies
}

type arrow struct {
	X1, Y1, X2, Y2 float64
	X, Y           float64 // of the label
	Anchor         string
	Label, Full    string
	RealTime       bool
}

// drawCircle draws the steps of a finding. It returns nil if the finding has no steps or too many.
func drawCircle(h History, f *Finding) *circlePicture {
	n := len(f.Steps)
	if n == 0 || n > maxPictureSize {
		return nil
	}
	keys := map[string]bool{}
	for _, s := range f.Steps {
		keys[s.Key] = s.Kind != RealTime || keys[s.Key]
	}
	p := &circlePicture{}
	rowHeight := 0.0
	for _, s := range f.Steps {
		b := newBox(&h.Transactions[f.Transactions[s.From]], s.From+1, h.Model, keys)
		rowHeight = max(rowHeight, b.H)
		p.Boxes = append(p.Boxes, b)
	}
	above := n // boxes in the upper row; the others go back below it
	if n > 2 {
		above = (n + 1) / 2
	}
	p.Width = float64(above*boxWidth+(above-1)*boxGapX) + 2*margin
	p.Height = rowHeight + 2*margin
	for i := range p.Boxes {
		b, column := &p.Boxes[i], float64(i)
		y := 0.0
		if i >= above {
			column = float64(n-1-i) + float64(2*above-n)/2
			y = rowHeight + boxGapY
			p.Height = y + rowHeight + 2*margin
		}
		b.move(margin+column*(boxWidth+boxGapX), margin+y+(rowHeight-b.H)/2)
	}
	for i, s := range f.Steps {
		p.Arrows = append(p.Arrows, newArrow(&p.Boxes[i], &p.Boxes[(i+1)%n], s, n == 2, i == 0))
	}
	return p
}

func newBox(t *Transaction, number int, m Model, keys map[string]bool) box {
	b := box{W: boxWidth, Title: t.title(number)}
	add := func(text string, involved bool) {
		b.Lines = append(b.Lines, boxText{
			10, boxTitle + boxLine*float64(len(b.Lines)) + 14, format.Clip(text, maxBoxText), text, involved,
		})
	}
	left := 0
	for _, involved := range []bool{true, false} {
		for i := range t.Operations {
			o := &t.Operations[i]
			switch {
			case keys[o.Key] != involved || (o.Kind == Read && t.Outcome != Applied):
			case len(b.Lines) == maxBoxLines-1:
				left++
			default:
				add(o.did(m), involved)
			}
		}
	}
	if left > 0 {
		add("and "+format.Count(left, "other operation"), false)
	}
	b.H = boxTitle + boxLine*float64(len(b.Lines)) + 8
	return b
}

// TextX and TitleY return the coordinates of the title.
func (b box) TextX() float64  { return b.X + 10 }
func (b box) TitleY() float64 { return b.Y + 18 }

func (b *box) move(x, y float64) {
	b.X, b.Y = x, y
	for i := range b.Lines {
		b.Lines[i].X += x
		b.Lines[i].Y += y
	}
}

// newArrow draws an arrow between two boxes. Of two arrows between the same boxes one is above the
// other.
func newArrow(from, to *box, s Step, two, first bool) arrow {
	a := arrow{Label: s.Label, Full: s.Text, RealTime: s.Kind == RealTime, Anchor: "middle"}
	x1, y1 := from.X+from.W/2, from.Y+from.H/2
	x2, y2 := to.X+to.W/2, to.Y+to.H/2
	if two {
		shift := min(from.H, to.H) / 4
		if first {
			shift = -shift
		}
		y1, y2 = y1+shift, y2+shift
	}
	a.X1, a.Y1 = from.edge(x1, y1, x2-x1, y2-y1)
	a.X2, a.Y2 = to.edge(x2, y2, x1-x2, y1-y2)
	a.X, a.Y = (a.X1+a.X2)/2, (a.Y1+a.Y2)/2-8
	if math.Abs(a.Y2-a.Y1) > 1 { // the label is beside an arrow that is not horizontal
		a.Y += 12
	}
	return a
}

// edge returns the point at which a ray leaves the box, including the gap around it. The ray starts
// at (x, y), inside the box, and has the direction (dx, dy).
func (b *box) edge(x, y, dx, dy float64) (float64, float64) {
	far := math.Inf(1)
	if dx != 0 {
		far = min(far, max((b.X-arrowGap-x)/dx, (b.X+b.W+arrowGap-x)/dx))
	}
	if dy != 0 {
		far = min(far, max((b.Y-arrowGap-y)/dy, (b.Y+b.H+arrowGap-y)/dy))
	}
	return x + far*dx, y + far*dy
}
