package nodelog

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A client whose requests are refused, again and again, must not fill the disk below the log.
func TestRepeatedMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := &output{space: -1}
		l := New(out, nil)
		lines := func() []string { return strings.Split(strings.TrimSuffix(out.take(), "\n"), "\n") }
		log := l.Logger()
		for i := range 5000 {
			log.Info("request failed", "request", i, "code", "memory-full")
		}
		log.Info("request failed", "request", "other", "code", "no-leader")
		log.Warn("request failed", "request", "warning", "code", "memory-full")
		got := lines()
		if len(got) != repeatFirst+2 || !strings.Contains(got[repeatFirst], "no-leader") ||
			!strings.Contains(got[repeatFirst+1], "warning") {
			t.Errorf("at once:\n%s", strings.Join(got, "\n"))
		}
		pass(repeatWindow)
		if got := lines(); len(got) != 1 ||
			!strings.Contains(got[0], "request=4999 code=memory-full more_like_this=4995 within=10s") {
			t.Errorf("after the window:\n%s", strings.Join(got, "\n"))
		}

		for range 3 * 100 { // it goes on: one line in each window, no more
			pass(repeatWindow / 100)
			log.Info("request failed", "code", "memory-full")
		}
		if got := lines(); len(got) != 3 || !strings.Contains(got[1], "more_like_this=100 ") {
			t.Errorf("while it goes on:\n%s", strings.Join(got, "\n"))
		}
		pass(2 * repeatWindow)
		lines()
		log.Info("request failed", "code", "memory-full")
		if got := lines(); len(got) != 1 || strings.Contains(got[0], "more") {
			t.Errorf("after a pause:\n%s", strings.Join(got, "\n"))
		}

		l.Set(slog.LevelDebug, false)
		for range 100 {
			log.Info("request failed", "code", "memory-full")
		}
		if got := lines(); len(got) != 100 {
			t.Errorf("with all details: %d lines, want 100", len(got))
		}
		l.Close(time.Minute)
		pass(2 * repeatWindow) // the last timer ends
	})
}

func TestLastCountsAreWritten(t *testing.T) {
	out := &output{space: -1}
	l := New(out, nil)
	for range 10 {
		l.Logger().Info("again")
	}
	l.Close(time.Minute)
	if text := out.take(); !strings.HasSuffix(text, "msg=again more_like_this=5 within=10s\n") {
		t.Error(text)
	}
}

func TestLevelAndFormatChange(t *testing.T) {
	out := &output{space: -1}
	l := New(out, nil)
	log := l.Logger().With("part", "raft").WithGroup("g")
	log.Debug("1")
	log.Info("2", "a", 1)
	l.Set(slog.LevelDebug, true)
	log.Debug("3", "a", 1)
	l.Set(slog.LevelError, false)
	log.Warn("4")
	l.Answer("5", "a", 1)
	l.Set(LevelOff, false)
	log.Error("6")
	l.Answer("7")
	l.Close(time.Minute)
	var got []string
	for line := range strings.Lines(out.take()) {
		_, rest, _ := strings.Cut(line, "level")
		got = append(got, rest)
	}
	want := []string{
		"=INFO msg=2 part=raft g.a=1\n",
		`":"DEBUG","msg":"3","part":"raft","g":{"a":1}}` + "\n",
		"=INFO msg=5 a=1\n",
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

// What is said of dropped lines has the format that the log has then.
func TestDroppedLinesAreReported(t *testing.T) {
	l := New(&output{space: -1}, nil)
	defer l.Close(time.Minute)
	text := string(l.droppedLines(7))
	if !strings.Contains(text, "level=WARN") || !strings.HasSuffix(text, "lines=7\n") {
		t.Error(text)
	}
	l.Set(slog.LevelInfo, true)
	if text := string(l.droppedLines(7)); !strings.HasSuffix(text, `"lines":7}`+"\n") {
		t.Error(text)
	}
}
