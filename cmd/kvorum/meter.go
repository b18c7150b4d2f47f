package main

import (
	"fmt"
	"io"
	"time"

	"github.com/schollz/progressbar/v3"

	"github.com/kvorum/kvorum/internal/bulk"
	"github.com/kvorum/kvorum/internal/node/nodelog"
)

// newMeter returns a progress bar on a terminal, else one that prints a plain line every few
// seconds. doing is a text such as "importing", done one such as "lines stored". size is the size
// of the file in bytes, or -1 if unknown. The work never waits for the output: if the terminal is
// stopped or nobody reads the pipe, some progress lines are lost.
func newMeter(w io.Writer, doing, done string, size int64) bulk.Meter {
	progress := nodelog.NewWriter(w, func(uint64) []byte { return nil }, nil)
	if !isTerminal(w) {
		return &plainMeter{w: w, done: done, progress: progress, size: size, started: time.Now(), last: time.Now()}
	}
	return &barMeter{w: w, done: done, progress: progress, bar: progressbar.NewOptions64(size,
		progressbar.OptionSetWriter(progress),
		progressbar.OptionSetDescription(doing),
		progressbar.OptionShowBytes(true),
		progressbar.OptionUseIECUnits(true),
		progressbar.OptionSetWidth(30),
		progressbar.OptionShowElapsedTimeOnFinish(),
		progressbar.OptionSetRenderBlankState(true),
	)}
}

type barMeter struct {
	w        io.Writer
	done     string
	progress *nodelog.Writer // a non-blocking writer to w
	bar      *progressbar.ProgressBar
}

func (m *barMeter) Show(stored, offset int64) {
	m.bar.Describe(fmt.Sprintf("%d %s", stored, m.done))
	_ = m.bar.Set64(offset) // fails if the file has grown beyond its initial size; the bar then stays full
}

func (m *barMeter) Say(text string) {
	_ = m.bar.Clear()
	fmt.Fprintln(m.w, text)
}

func (m *barMeter) End(stored, offset int64) {
	m.Show(stored, offset)
	_ = m.bar.Exit()
	fmt.Fprintln(m.progress)
	m.progress.Close(flushTime)
}

// plainEvery is the time between two progress lines without a terminal.
const plainEvery = 5 * time.Second

type plainMeter struct {
	w             io.Writer
	done          string
	progress      *nodelog.Writer // a non-blocking writer to w
	size          int64
	started, last time.Time
}

func (m *plainMeter) Show(stored, offset int64) {
	if time.Since(m.last) < plainEvery {
		return
	}
	m.last = time.Now()
	ofTotal := ""
	if m.size > 0 {
		ofTotal = fmt.Sprintf(" of %s (%d %%)", byteSize(m.size), min(100, 100*offset/m.size))
	}
	fmt.Fprintf(m.progress, "%d %s, %s%s after %s\n",
		stored, m.done, byteSize(offset), ofTotal, time.Since(m.started).Round(time.Second))
}

func (m *plainMeter) Say(text string) { fmt.Fprintln(m.w, text) }
func (m *plainMeter) End(_, _ int64)  { m.progress.Close(flushTime) }
