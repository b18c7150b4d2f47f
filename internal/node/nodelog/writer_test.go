package nodelog

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// output is a pipe that may be full and a disk that may fail.
type output struct {
	mu    sync.Mutex // held while the pipe is full
	text  bytes.Buffer
	space int // bytes until the disk is full; below 0: no bound
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.space >= 0 && len(p) > o.space {
		n := o.space
		o.text.Write(p[:n])
		o.space = 0
		return n, syscall.ENOSPC
	}
	if o.space >= 0 {
		o.space -= len(p)
	}
	return o.text.Write(p)
}

func (o *output) grow(space int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.space = space
}

// take empties the output and gives what it held.
func (o *output) take() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	defer o.text.Reset()
	return o.text.String()
}

// pass lets the bubble's time go on.
func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func notice(lines uint64) []byte { return fmt.Appendf(nil, "%d dropped\n", lines) }

func TestTextIsOutWhenWriteReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := &output{space: -1}
		w := NewWriter(out, notice, nil)
		defer w.Close(time.Minute)
		for i := range 100 {
			fmt.Fprintln(w, i)
			if text := out.take(); text != fmt.Sprintln(i) {
				t.Errorf("after line %d was written the output got %q", i, text)
			}
		}
	})
}

// A pipe that nobody reads: the callers go on, the queue is bounded, and the number of lost lines
// stands where they are missing.
func TestStuckOutputDropsLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pipe, full := io.Pipe() // a write waits for its reader
		w := NewWriter(full, notice, nil)
		line := strings.Repeat("x", 1023) + "\n"
		started := time.Now()
		for range 1000 {
			_, _ = io.WriteString(w, line)
		}
		if took := time.Since(started); took != writeWait {
			t.Errorf("1000 lines took %s, want %s for all together", took, writeWait)
		}
		kept := queueBytes/len(line) + 1 // one is on its way
		if got := w.Dropped(); got != uint64(1000-kept) {
			t.Errorf("%d lines were dropped, want %d", got, 1000-kept)
		}
		go func() {
			synctest.Wait()
			fmt.Fprintln(w, "works again")
			w.Close(time.Minute)
			_ = full.Close()
		}()
		text, _ := io.ReadAll(pipe)
		want := strings.Repeat(line, kept) + fmt.Sprintf("%d dropped\nworks again\n", 1000-kept)
		if string(text) != want {
			t.Errorf("got %d bytes that end with %q, want %d", len(text), text[max(0, len(text)-50):], len(want))
		}
	})
}

// A full disk cuts a line short. What is missing follows when there is space.
func TestFailingOutput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := &output{space: 8}
		w := NewWriter(out, notice, nil)
		fmt.Fprintln(w, "one")
		fmt.Fprintln(w, "two and three")
		fmt.Fprintln(w, "four")
		pass(time.Hour)
		if got := out.take(); got != "one\ntwo " {
			t.Errorf("on the full disk: %q", got)
		}
		out.grow(-1)
		pass(retryMost)
		if got := out.take(); got != "and three\nfour\n" {
			t.Errorf("afterwards: %q", got)
		}
		w.Close(time.Minute)
	})
}

// The end of a process waits for a slow output, not for one that hangs or fails.
func TestCloseWaitsOnlyForWorkingOutput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pipe, hangs := io.Pipe()
		w := NewWriter(hangs, notice, nil)
		fmt.Fprintln(w, "nobody reads this")
		started := time.Now()
		w.Close(time.Second)
		if took := time.Since(started); took != time.Second {
			t.Errorf("a hanging output was closed after %s", took)
		}
		_ = pipe.Close()

		w = NewWriter(&output{}, notice, nil)
		fmt.Fprintln(w, "no space")
		started = time.Now()
		w.Close(time.Minute)
		if took := time.Since(started); took > 0 {
			t.Errorf("a failing output was closed after %s", took)
		}
	})
}

// Who asks is told when the output hangs and when it works again, and nothing of a short delay.
func TestStuckOutputIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, pipe := io.Pipe()
		var told []bool
		w := NewWriter(pipe, notice, func(stuck bool) { told = append(told, stuck) })
		for _, delay := range []time.Duration{2 * writeWait, stuckAfter / 2, 2 * stuckAfter} {
			fmt.Fprintln(w, "a line")
			pass(delay)
			_, _ = reader.Read(make([]byte, 100))
			synctest.Wait()
		}
		if fmt.Sprint(told) != "[true false]" {
			t.Errorf("told %v", told)
		}
		w.Close(time.Minute)
	})
}
