package transactions

import (
	"cmp"
	"fmt"
	"slices"
)

// findings collects violations. Of each kind it keeps the first MaxFindings.
type findings struct {
	all    []Finding
	counts map[Anomaly]int
}

// names gives the names of transactions in the texts of one finding.
type names func(t int32) string

// count counts a finding, and reports whether it should also be stored, given the limit
// MaxFindings.
func (f *findings) count(a Anomaly) bool {
	if f.counts == nil {
		f.counts = map[Anomaly]int{}
	}
	f.counts[a]++
	return f.counts[a] <= MaxFindings
}

// add adds a finding that is not a cycle.
func (f *findings) add(c *checker, a Anomaly, involved []int32, text func(names) string) {
	if f.count(a) {
		order, name := c.nameAll(involved)
		f.all = append(f.all, Finding{Anomaly: a, Transactions: order, Text: text(name)})
	}
}

func (f *findings) addCircle(c *checker, a Anomaly, circle []edge) {
	if !f.count(a) {
		return
	}
	involved := make([]int32, len(circle))
	for i, e := range circle {
		involved[i] = e.from
	}
	order, name := c.nameAll(involved)
	finding := Finding{Anomaly: a, Transactions: order}
	first := slices.Index(involved, int32(order[0])) // T1 comes first
	for _, e := range slices.Concat(circle[first:], circle[:first]) {
		step := Step{
			From:  slices.Index(order, int(e.from)),
			To:    slices.Index(order, int(e.to)),
			Kind:  e.kind,
			Text:  c.explain(e, name),
			Label: c.label(e, name),
		}
		if e.kind != RealTime {
			step.Key = c.keys[e.key].name
		}
		finding.Steps = append(finding.Steps, step)
	}
	f.all = append(f.all, finding)
}

// nameAll names transactions T1, T2, ... in the order of their calls.
func (c *checker) nameAll(involved []int32) (order []int, name names) {
	for _, t := range involved {
		order = append(order, int(t))
	}
	slices.SortFunc(order, func(a, b int) int {
		return cmp.Or(cmp.Compare(c.history[a].Call, c.history[b].Call), cmp.Compare(a, b))
	})
	order = slices.Compact(order)
	return order, func(t int32) string { return fmt.Sprintf("T%d", slices.Index(order, int(t))+1) }
}

// sorted gives the findings, the most basic kinds first.
func (f *findings) sorted() []Finding {
	order := Anomalies()
	slices.SortStableFunc(f.all, func(a, b Finding) int {
		return cmp.Compare(slices.Index(order, a.Anomaly), slices.Index(order, b.Anomaly))
	})
	return f.all
}

// maxReasons limits the reasons in a report.
const maxReasons = 10

// reasons collects the reasons why the check cannot confirm that the history is strictly
// serializable.
type reasons struct {
	all  []string
	more int
}

func (r *reasons) add(text string) {
	switch {
	case slices.Contains(r.all, text):
	case len(r.all) < maxReasons:
		r.all = append(r.all, text)
	default:
		r.more++
	}
}

func (r *reasons) texts() []string {
	if r.more > 0 {
		return append(r.all, fmt.Sprintf("... and %d more", r.more))
	}
	return r.all
}
