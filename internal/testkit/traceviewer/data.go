package traceviewer

import (
	"cmp"
	"fmt"
	"slices"

	lin "github.com/kvorum/kvorum/linearizability"
)

// data is what the page's scripts receive as JSON. page/run.js reads it.
type data struct {
	Title   string        `json:"title"`
	Verdict string        `json:"verdict"`
	Warning string        `json:"warning"`
	Notes   []string      `json:"notes,omitempty"`
	End     int64         `json:"end"`
	Nodes   []string      `json:"nodes,omitempty"`
	Stories []story       `json:"stories,omitempty"`
	Periods []shownPeriod `json:"periods,omitempty"`
	// Messages and operations are numerous, so each is encoded compactly as a row of numbers. A
	// string is represented by its index in Texts.
	Messages   [][7]int64 `json:"messages,omitempty"`
	Operations [][8]int64 `json:"operations,omitempty"`
	Texts      []string   `json:"texts,omitempty"`

	positions map[string]int64 // index of each string in Texts
}

type shownPeriod struct {
	Period
	Begins string `json:"begins"`
	Ends   string `json:"ends"`
}

// These limits keep the trace viewer of a long run below about 10 MB.
const (
	mostMessages   = 80_000
	mostOperations = 20_000
)

func (r *Run) data() *data {
	d := &data{
		Title:     r.Title,
		Verdict:   r.Verdict,
		Warning:   r.Warning,
		Notes:     slices.Clone(r.Notes),
		End:       max(r.End, 1),
		Nodes:     r.Nodes,
		Stories:   r.stories(),
		positions: map[string]int64{},
	}
	for _, p := range r.Periods {
		begins, ends := p.sentences()
		d.Periods = append(d.Periods, shownPeriod{p, begins, ends})
	}
	for _, m := range nearest(d, "messages", r.Messages, mostMessages, func(m *Message) int64 { return m.Sent }) {
		d.Messages = append(d.Messages, [7]int64{
			m.Sent, m.Arrived, int64(m.Shard), d.text(m.From), d.text(m.To), d.text(m.group()), d.text(m.String()),
		})
	}
	for _, o := range nearest(d, "operations", r.Operations, mostOperations, func(o lin.Operation) int64 {
		return o.Call
	}) {
		shard, returned, answer := int64(-1), o.Call, ""
		if o.Receipt != nil {
			shard = int64(o.Receipt.Shard)
		}
		if o.Outcome != lin.Unknown {
			returned, answer = o.Return, reply(&o)
		}
		d.Operations = append(d.Operations, [8]int64{
			o.Call, returned, shard, int64(o.Client), d.text(o.Node), d.text(string(o.Outcome)), d.text(request(&o)),
			d.text(answer),
		})
	}
	return d
}

func (d *data) text(s string) int64 {
	i, known := d.positions[s]
	if !known {
		i = int64(len(d.Texts))
		d.positions[s], d.Texts = i, append(d.Texts, s)
	}
	return i
}

// nearest limits all to the given number of items. It keeps those closest in time to a failure, or
// the first ones if there is no failure. If it drops items, it adds a note to d.
func nearest[T any](d *data, what string, all []T, most int, timeOf func(T) int64) []T {
	if len(all) <= most {
		return all
	}
	which := "those closest to the failures"
	if len(d.Stories) == 0 {
		which = "the first ones"
	}
	d.Notes = append(d.Notes,
		fmt.Sprintf("The trace viewer has only %d of the %d %s: %s.", most, len(all), what, which))
	order, distances := make([]int, len(all)), make([]int64, len(all))
	for i := range all {
		at := timeOf(all[i])
		order[i], distances[i] = i, Open
		for _, s := range d.Stories {
			distances[i] = min(distances[i], max(at-s.At, s.At-at))
		}
	}
	slices.SortFunc(order, func(a, b int) int {
		return cmp.Or(cmp.Compare(distances[a], distances[b]), cmp.Compare(a, b))
	})
	kept := make([]T, 0, most)
	for _, i := range slices.Sorted(slices.Values(order[:most])) {
		kept = append(kept, all[i])
	}
	return kept
}
