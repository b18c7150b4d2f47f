package linearizability

import (
	"bytes"
	"context"
	"io"
	"strings"
	"testing"
	"time"
)

// FuzzCheck checks and reports every history and commit log that can be read. Nothing may panic or
// run forever, and the two methods must not contradict each other.
func FuzzCheck(f *testing.F) {
	for i, d := range append([]defect{""}, defects...) {
		w := runStore(storeConfig{
			seed:       uint64(i),
			clients:    3,
			keys:       2,
			operations: 12,
			reads:      40,
			loss:       10,
			idempotent: 40,
			lists:      10,
			receipts:   true,
			defect:     d,
		})
		history, commits := w.files(f)
		f.Add(history, commits)
	}
	for _, c := range replayCases {
		w := &testStore{history: c.history, commits: c.commits}
		history, commits := w.files(f)
		f.Add(history, commits)
	}
	f.Fuzz(func(t *testing.T, historyText, commitText string) {
		h, err := ReadHistory(strings.NewReader(historyText), "")
		if err != nil || len(h.Operations) > 60 {
			return
		}
		commits, err := ReadCommits(strings.NewReader(commitText))
		if err != nil {
			return
		}
		opt := Options{
			Model:     h.Model,
			MaxMemory: 1 << 20,
			Timeout:   10 * time.Second,
			Workers:   1,
			Commits:   append([]Commit{}, commits...),
		}
		r := Check(context.Background(), h.Operations, opt)
		if r.Verdict == Disagreement {
			t.Fatalf("%+v", r.Keys[0])
		}
		if err := writeSummaryPage(io.Discard, h, r); err != nil {
			t.Fatal(err)
		}
	})
}

// files gives the history and the commit log as text.
func (w *testStore) files(tb testing.TB) (history, commits string) {
	tb.Helper()
	var h, c bytes.Buffer
	hw, cw := NewWriter(&h), NewCommitWriter(&c)
	for _, o := range w.history {
		if o.Outcome == Applied && o.Output == (Output{Result: OK}) && o.Kind != Delete && o.Kind != List {
			continue // only the model Register can read it
		}
		if err := hw.Write(o); err != nil {
			tb.Fatal(err)
		}
	}
	for _, x := range w.commits {
		if err := cw.Write(x); err != nil {
			tb.Fatal(err)
		}
	}
	if err := hw.Flush(); err != nil {
		tb.Fatal(err)
	}
	if err := cw.Flush(); err != nil {
		tb.Fatal(err)
	}
	return h.String(), c.String()
}
