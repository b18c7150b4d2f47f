package main

import (
	"fmt"
	"os"
	"syscall"
	"testing"
	"time"
)

// TestCrashEndsTheProcessWithFullLogPipe checks that a crash ends the process even if nobody reads
// the log. Go writes the text of a crash directly to descriptor 2. If that blocked, no supervisor
// would restart the server.
func TestCrashEndsTheProcessWithFullLogPipe(t *testing.T) {
	t.Parallel()
	s := startRouter(t)
	s.fillPipe()
	s.serves() // the log line of this request cannot be written
	for limit := time.After(time.Minute); ; {
		if file, _ := os.Readlink(fmt.Sprintf("/proc/%d/fd/2", s.Process.Pid)); file == os.DevNull {
			break
		}
		select {
		case <-time.After(10 * time.Millisecond):
		case <-limit:
			t.Fatal("the crash would go into the full pipe")
		}
	}
	if err := s.Process.Signal(syscall.SIGABRT); err != nil { // SIGABRT has the same effect as any other crash
		t.Fatal(err)
	}
	if err := s.Wait(); err == nil {
		t.Error("a crash ended with exit code 0")
	}
}
