package linearizability

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const markup = `<script>alert("1")</script>`

// reportOn writes a report and returns its files.
func reportOn(t *testing.T, h History, opt Options) (index, text string) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "made", "here")
	r := Check(context.Background(), h.Operations, opt)
	for range 2 { // the second replaces the first
		if err := WriteReport(dir, h, r); err != nil {
			t.Fatal(err)
		}
	}
	read := func(name string) string {
		content, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		return string(content)
	}
	return read(reportPage), read(reportText)
}

func TestReportShowsWhatIsWrong(t *testing.T) {
	w := runStore(storeConfig{
		seed:       4,
		clients:    8,
		keys:       6,
		shards:     2,
		operations: 800,
		reads:      50,
		loss:       3,
		receipts:   true,
	})
	bad := at(1, 2, read(markup, 1))
	bad.Key = markup
	h := History{Operations: append(w.history, bad)}
	index, text := reportOn(t, h, Options{Commits: w.commits})
	for _, c := range []struct{ name, page, want string }{
		{"index", index, "<h1>violation</h1>"}, {"index", index, "1 key in violation."},
		{"index", index, "a state that the key never had"},
		{"text", text, "1 key in violation"}, {"text", text, markup[1:7]},
	} {
		if !strings.Contains(c.page, c.want) {
			t.Errorf("%s lacks %q", c.name, c.want)
		}
	}
	if strings.Contains(index, markup) {
		t.Error("what clients wrote runs in the page")
	}
	if found := regexp.MustCompile(`(src|href)="?(https?:)?//|@import|url\(`).FindString(index); found != "" {
		t.Errorf("a page asks the network: %s", found)
	}
	reportOn(t, History{}, Options{})
}

// The page must not present a linearizable history of a failed run as a success.
func TestReportBeginsWithTheHeadline(t *testing.T) {
	h := History{Operations: []Operation{at(1, 2, put("a", 1))}}
	r := Check(context.Background(), h.Operations, Options{})
	r.Headline, r.Details, r.Files = "vacuous: 1 write", "a table <of> figures", []string{"../logs/s0n0.log"}
	dir := t.TempDir()
	if err := WriteReport(dir, h, r); err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(filepath.Join(dir, reportPage))
	if err != nil || !strings.Contains(string(page), "a table &lt;of&gt; figures") ||
		!strings.Contains(string(page), `href="../logs/s0n0.log"`) {
		t.Errorf("the page lacks the details or a file: %v", err)
	}
	for name, want := range map[string]string{
		reportPage: "<h1>vacuous: 1 write</h1>",
		reportText: "vacuous: 1 write\nThe history is linearizable",
	} {
		content, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(string(content), want) || strings.Contains(string(content), "<h1>linearizable") {
			t.Errorf("%s lacks %q:\n%s", name, want, content)
		}
	}
}
