package transactions

import (
	_ "embed"
	"fmt"
	"html/template"
	"io"

	"github.com/kvorum/kvorum/linearizability/internal/format"
)

// The files of a report.
const (
	reportPage = "index.html"
	reportText = "report.txt"
)

// ReportFiles gives the names of the files that WriteReport writes.
func ReportFiles() []string { return []string{reportPage, reportText} }

//go:embed report.html
var reportTemplate string

// WriteReport writes two files into a directory: index.html, with a picture of each finding, and
// report.txt (WriteSummary). The page loads nothing from the network. r must be the report of Check
// on h. The directory is created if it is missing; other files in it are kept.
func WriteReport(dir string, h History, r Report) error {
	return format.WriteReport(dir, map[string]func(io.Writer) error{
		reportPage: func(w io.Writer) error { return writePage(w, h, r) },
		reportText: func(w io.Writer) error { return r.WriteSummary(w, h) },
	})
}

// maxShownFindings limits the findings on the page.
const maxShownFindings = 30

// page is the data of the template report.html.
type page struct {
	Report   Report
	Elapsed  string
	Kinds    []kindRow
	Findings []findingPart
	More     int // number of findings that the page does not show
	Outcomes []outcomeRow

	Conclusion string // shown below each cycle
}

type kindRow struct {
	Anomaly Anomaly
	Count   int
}

type findingPart struct {
	Number  int
	Anomaly Anomaly
	Lines   []string
	Circle  *circlePicture // nil: none
	Times   timesPicture
}

type outcomeRow struct {
	Outcome Outcome
	Count   int
}

func writePage(w io.Writer, h History, r Report) error {
	t, err := template.New(reportPage).Parse(reportTemplate)
	if err != nil {
		return err
	}
	p := page{Report: r, Elapsed: format.RoundTo3(r.Elapsed), Conclusion: Conclusion}
	found := 0
	for _, a := range Anomalies() {
		if n := r.Counts[a]; n > 0 {
			p.Kinds = append(p.Kinds, kindRow{a, n})
			found += n
		}
	}
	for i := range r.Findings[:min(len(r.Findings), maxShownFindings)] {
		f := &r.Findings[i]
		p.Findings = append(p.Findings, findingPart{
			i + 1, f.Anomaly, f.lines(), drawCircle(h, f), drawTimes(h, f, r.Start),
		})
	}
	p.More = found - len(p.Findings)
	for _, o := range []Outcome{Applied, NotApplied, Unknown} {
		row := outcomeRow{Outcome: o}
		for i := range h.Transactions {
			if h.Transactions[i].Outcome == o {
				row.Count++
			}
		}
		p.Outcomes = append(p.Outcomes, row)
	}
	return t.Execute(w, p)
}

// title names a transaction: T1, client 3.
func (t *Transaction) title(number int) string {
	title := fmt.Sprintf("T%d, client %d", number, t.Client)
	if t.Node != "" {
		title += ", " + format.Clip(t.Node, maxLabelPart)
	}
	return title
}
