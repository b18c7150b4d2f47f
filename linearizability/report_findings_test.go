package linearizability

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestPageBeginsWithTheFindings(t *testing.T) {
	w := runStore(storeConfig{seed: 4, clients: 8, keys: 6, shards: 2, operations: 800, reads: 50, receipts: true})
	half := w.history[len(w.history)/2].Call
	bad := at(half, half+2, read("never written", 1))
	bad.Key = "a key"
	h := History{Operations: append(w.history, bad)}
	r := Check(context.Background(), h.Operations, Options{Commits: w.commits})
	r.Headline = "failed: digest, linearizability"
	r.Findings = []Finding{
		{At: UnknownTime, Text: "exit: nobody knows when"},
		{At: r.Start + half/2, Text: "digest: a <replica> differs"},
	}
	dir := t.TempDir()
	if err := WriteReport(dir, h, r); err != nil {
		t.Fatal(err)
	}
	content, err := os.ReadFile(filepath.Join(dir, reportPage))
	if err != nil {
		t.Fatal(err)
	}
	top := string(content)
	last := 0
	for _, want := range []string{
		"failed: digest", "What went wrong", "a &lt;replica&gt; differs", "key &#34;a key&#34;",
		"get() -&gt; &#34;never written&#34;", "nobody knows when", "<h2>Operations",
	} {
		i := strings.Index(top, want)
		if i < last {
			t.Errorf("%q does not stand where it should, before the tables:\n%s",
				want, top[strings.Index(top, "<body>"):])
		}
		last = max(i, last)
	}
}

func TestNumberOfFindingsIsLimited(t *testing.T) {
	var list []Finding
	for i := range int64(20) {
		list = append(list, Finding{At: i, Text: "again"})
	}
	if rows := findingRows(list, 0); len(rows) != maxFindings {
		t.Errorf("%d rows, want %d", len(rows), maxFindings)
	}
}
