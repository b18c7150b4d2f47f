package transactions

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func writeReport(t *testing.T, h History) (page, summary string) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "out")
	if err := WriteReport(dir, h, Check(h)); err != nil {
		t.Fatal(err)
	}
	var contents []string
	for _, name := range ReportFiles() {
		content, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		contents = append(contents, string(content))
	}
	return contents[0], contents[1]
}

func TestReportExplainsACircle(t *testing.T) {
	page, summary := writeReport(t, readFile(t, "testdata/G-single.jsonl"))
	for _, want := range []string{
		"A transaction saw some effects of another one, but not all of them.",
		"T1 wrote x=1 (revision 1), which T2 read.",
		"T2 found y absent: it did not see that T1 wrote y=1 (revision 1).",
		Conclusion,
	} {
		if !strings.Contains(page, want) || !strings.Contains(summary, want) {
			t.Errorf("no %q in\n%s", want, summary)
		}
	}
	for what, want := range map[string]int{
		"<rect [^>]*class=\"box\"":        2,
		"<line [^>]*marker-end":           2,
		"T2 read its x=1</text>":          1,
		"did not see T1&#39;s y=1</text>": 1,
		"<rect [^>]*class=\"applied\"":    2,
	} {
		if n := len(regexp.MustCompile(what).FindAllString(page, -1)); n != want {
			t.Errorf("%d times %s, want %d", n, what, want)
		}
	}
}

// Nothing in a history can become part of the page's code, and the page loads nothing.
func TestReportIsSafe(t *testing.T) {
	const evil = `</text><script src="https://example.org/x.js">`
	h := readFile(t, "testdata/G-single.jsonl")
	for i := range h.Transactions {
		h.Transactions[i].Node = evil
		for at := range h.Transactions[i].Operations {
			h.Transactions[i].Operations[at].Key += evil
		}
	}
	page, _ := writeReport(t, h)
	if found := regexp.MustCompile(`<script|<img|<iframe|<link|@import|url\(h`).FindString(page); found != "" {
		t.Errorf("the page has %s", found)
	}
}

// Each step of a circle leads to the next one, and the first transaction is T1.
func TestStepsFormACircle(t *testing.T) {
	steps := 0
	for seed := range uint64(200) {
		e := execution{
			model:        models()[seed%3],
			draw:         rand.New(rand.NewPCG(seed, 4)).IntN,
			transactions: 40,
			operations:   4,
			keys:         3,
			overlap:      3,
			defects:      []defect{staleRead, lateWrite},
		}
		h := e.run()
		r := Check(h)
		for _, f := range r.Findings {
			for i, s := range f.Steps {
				steps++
				next := f.Steps[(i+1)%len(f.Steps)]
				if s.To != next.From || (i == 0 && s.From != 0) || s.Text == "" || s.Label == "" {
					t.Fatalf("seed %d: %+v", seed, f)
				}
				from, to := h.Transactions[f.Transactions[s.From]], h.Transactions[f.Transactions[s.To]]
				if s.Kind == RealTime && from.Return >= to.Call {
					t.Fatalf("seed %d: %s, but it did not", seed, s.Text)
				}
			}
		}
	}
	if steps < 100 {
		t.Errorf("only %d steps", steps)
	}
}
