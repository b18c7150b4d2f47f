package linearizability

import (
	"bytes"
	_ "embed"
	"html/template"
	"io"
	"time"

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

// WriteReport writes two files into a directory: index.html (the findings, and the verdict on each
// key) and report.txt (WriteSummary). The page loads nothing from the network. r must be the report
// of Check on h. The directory is created if it is missing; other files in it are kept.
func WriteReport(dir string, h History, r Report) error {
	return format.WriteReport(dir, map[string]func(io.Writer) error{
		reportText: func(w io.Writer) error {
			if err := r.WriteSummary(w); err != nil || r.Details == "" {
				return err
			}
			_, err := io.WriteString(w, "\n"+r.Details)
			return err
		},
		reportPage: func(w io.Writer) error { return writeSummaryPage(w, h, r) },
	})
}

// page is the data of the template report.html.
type page struct {
	Report   Report
	Elapsed  time.Duration
	Counts   map[string]int // by verdict
	Findings []findingRow
	More     int // findings beyond those
	Keys     []keyRow
	MoreKeys int
	Outcomes []outcomeRow
}

type keyRow struct {
	KeyReport
	Name string
	Text string // its part of the text summary
}

type outcomeRow struct {
	Kind                        Kind
	Applied, NotApplied, Failed int
	Unknown                     int
}

const maxShownRows = 60

func writeSummaryPage(w io.Writer, h History, r Report) error {
	t, err := template.New(reportPage).Parse(reportTemplate)
	if err != nil {
		return err
	}
	p := page{Report: r, Elapsed: r.Elapsed.Round(time.Millisecond), Counts: map[string]int{}, Outcomes: outcomeRows(h)}
	findings := r.findings()
	p.Findings = findingRows(findings, r.Start)
	p.More = len(findings) - len(p.Findings)
	for i, k := range r.Keys {
		p.Counts[string(k.Verdict)]++
		if i >= maxShownRows {
			p.MoreKeys++
			continue
		}
		row := keyRow{KeyReport: k, Name: format.Quote(k.Key)}
		if k.Verdict != Linearizable {
			var text bytes.Buffer
			k.writeSummary(format.NewPrinter(&text), r.Start)
			row.Text = text.String()
		}
		p.Keys = append(p.Keys, row)
	}
	return t.Execute(w, p)
}

// outcomeRows counts the outcomes of each kind of operation. An operation that was not applied
// counts as NotApplied if it has a result, such as a failed condition, and as Failed otherwise.
func outcomeRows(h History) []outcomeRow {
	var rows []outcomeRow
	for _, kind := range []Kind{Put, Create, Update, CAS, Delete, Get, List} {
		row := outcomeRow{Kind: kind}
		for i := range h.Operations {
			switch o := &h.Operations[i]; {
			case o.Kind != kind:
			case o.Outcome == Applied:
				row.Applied++
			case o.Outcome == Unknown:
				row.Unknown++
			case o.Output.Result != "":
				row.NotApplied++
			default:
				row.Failed++
			}
		}
		if row.Applied+row.NotApplied+row.Failed+row.Unknown > 0 {
			rows = append(rows, row)
		}
	}
	return rows
}
