package linearizability

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kvorum/kvorum/linearizability/internal/format"
)

// window is a time span, nanoseconds.
type window struct{ from, to int64 }

// unavailability draws the windows without answers, for all keys and for each shard that receipts
// name.
func (c *chart) unavailability(all []Operation) {
	shards := map[string]uint32{}
	for i := range all {
		if o := &all[i]; o.Receipt != nil && o.Kind != List {
			shards[o.Key] = o.Receipt.Shard
		}
	}
	groups := map[int][]*Operation{}
	for i := range all {
		o := &all[i]
		groups[-1] = append(groups[-1], o)
		if shard, known := shards[o.Key]; known && o.Kind != List {
			groups[int(shard)] = append(groups[int(shard)], o)
		}
	}
	ids := slices.Sorted(maps.Keys(groups))
	if len(ids) == 2 {
		ids = ids[:1] // there is only one shard
	}
	c.beginPlot("unavailability: no answer for a long time, although operations were pending")
	for _, id := range ids {
		name := "all keys"
		if id >= 0 {
			name = fmt.Sprintf("shard %d", id)
		}
		c.lane(name)
		for _, w := range unavailable(groups[id], c.start, c.end) {
			c.addBar(w.from, w.to, "down", fmt.Sprintf("%s: no answer for %s, from %s on", name, format.RoundTo3(time.Duration(w.to-w.from)), c.moment(w.from)))
		}
		c.endLane(1)
	}
	c.y += plotGap
}

func (c *chart) lane(name string) {
	c.text(chartLeft-8, float64(c.y)+laneHeight*0.7, "value", "%s", name)
}

// endLane ends a lane of so many rows with a line.
func (c *chart) endLane(rows int) {
	c.y += rows * laneHeight
	c.rule(chartLeft, float64(c.y), chartLeft+chartWidth, float64(c.y))
}

// minBarWidth is how wide an instant is drawn.
const minBarWidth = 2.5

func (c *chart) addBar(from, to int64, class, title string) {
	x := c.x(from)
	c.Bars = append(c.Bars, bar{title, []rectangle{{x, float64(c.y) + 3, max(minBarWidth, c.x(to)-x), laneHeight - 6, class}}})
}

// unavailable finds the windows between two answers that are far longer than usual (50 times the
// median and 1/200 of the whole time) and in which an operation failed or waited that long.
func unavailable(all []*Operation, start, end int64) (windows []window) {
	answers := []int64{start, end}
	for _, o := range all {
		if o.Output.Result != "" {
			answers = append(answers, o.Return)
		}
	}
	slices.Sort(answers)
	gaps := make([]int64, 0, len(answers))
	for i := 1; i < len(answers); i++ {
		gaps = append(gaps, answers[i]-answers[i-1])
	}
	slices.Sort(gaps)
	long := max(50*gaps[len(gaps)/2], (end-start)/200)
	for i := 1; i < len(answers); i++ {
		w := window{answers[i-1], answers[i]}
		affected := func(o *Operation) bool {
			if o.Output.Result == "" {
				return w.from <= o.Call && o.Call < w.to
			}
			return min(o.Return, w.to)-max(o.Call, w.from) > long
		}
		if w.to-w.from > long && slices.ContainsFunc(all, affected) {
			windows = append(windows, w)
		}
	}
	return windows
}

// lanes draws the annotations, a lane for each node and kind.
func (c *chart) lanes(all []Annotation) {
	if len(all) == 0 {
		return
	}
	type laneID struct{ kind, node string }
	byLane := map[laneID][]Annotation{}
	var ids []laneID
	for _, a := range all {
		id := laneID{a.Kind, a.Node}
		if byLane[id] == nil {
			ids = append(ids, id)
		}
		byLane[id] = append(byLane[id], a)
	}
	slices.SortFunc(ids, func(a, b laneID) int { return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.node, b.node)) })
	c.beginPlot("faults and other events")
	for _, id := range ids {
		c.lane(fmt.Sprintf("%.16s", id.kind+" "+id.node))
		class := "event"
		if id.kind == "fault" {
			class = "fault"
		}
		slices.SortStableFunc(byLane[id], func(a, b Annotation) int { return cmp.Compare(a.Start, b.Start) })
		c.rows(byLane[id], class)
	}
	c.y += plotGap
}

// maxRows is how many rows a lane has at most, for annotations that overlap.
const maxRows = 6

// rows draws the annotations of a lane, in order of start, each in the first free row, and ends the
// lane. Text that has no space becomes part of the title for the pointer.
func (c *chart) rows(list []Annotation, class string) {
	top, free := c.y, []float64{0} // by row: where the free space starts
	for _, a := range list {
		end, text := max(a.Start, a.End), format.Clip(a.Text, maxShownAnnotation)
		title := "at " + c.moment(a.Start)
		if end > a.Start {
			title = "from " + c.moment(a.Start) + " to " + c.moment(end)
		}
		from, to, needed := c.x(a.Start), max(c.x(end), c.x(a.Start)+minBarWidth), 6.8*float64(len(text))+8
		row := slices.IndexFunc(free, func(x float64) bool { return x <= from })
		crowded := row < 0 && len(free) == maxRows
		switch {
		case crowded:
			row = maxRows - 1
		case row < 0:
			row = len(free)
			free = append(free, 0)
		}
		c.y = top + row*laneHeight
		switch {
		case !crowded && to-from > needed:
			c.text(from+4, float64(c.y)+laneHeight*0.7, "inside", "%s", text)
		case !crowded && to+needed < chartLeft+chartWidth:
			c.text(to+6, float64(c.y)+laneHeight*0.7, "beside", "%s", text)
			free[row] = to + needed
		default:
			title = text + ", " + title
		}
		free[row] = max(free[row], to+1)
		c.addBar(a.Start, end, class, title)
	}
	c.y = top
	c.endLane(len(free))
}
