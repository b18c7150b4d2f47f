//go:build unix

package main

import (
	"bufio"
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// startReading starts a program whose --config is a named pipe, and returns when the program reads
// from it. The test writes the configuration to the pipe.
func startReading(t *testing.T, args ...string) (s *serverProcess, config *os.File) {
	t.Helper()
	withoutNohup(t)
	path := filepath.Join(t.TempDir(), "settings")
	log, pipe, err := os.Pipe()
	if err := errors.Join(err, syscall.Mkfifo(path, 0o600)); err != nil {
		t.Fatal(err)
	}
	s = &serverProcess{
		Cmd:   exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestProcess$"),
		t:     t,
		log:   log,
		lines: bufio.NewReader(log),
		pipe:  pipe,
	}
	s.Env = append(os.Environ(), processArguments+"="+strings.Join(append(args, "--config", path), "\n"))
	s.Stdout, s.Stderr = pipe, pipe
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	late := time.AfterFunc(time.Minute, func() { _ = s.Process.Kill() })
	t.Cleanup(func() { _, _, _, _ = late.Stop(), s.Process.Kill(), log.Close(), pipe.Close() })
	return s, openForReader(t, path)
}

// openForReader opens a named pipe for writing as soon as a program reads from it.
func openForReader(t *testing.T, path string) *os.File {
	t.Helper()
	tries, end := time.NewTicker(10*time.Millisecond), time.After(time.Minute)
	defer tries.Stop()
	for {
		pipe, err := os.OpenFile(path, os.O_WRONLY|syscall.O_NONBLOCK, 0)
		if err == nil {
			t.Cleanup(func() { pipe.Close() })
			return pipe
		}
		select {
		case <-tries.C:
		case <-end:
			t.Fatalf("nobody reads the configuration: %v", err)
		}
	}
}

// withoutNohup restores the default for SIGHUP in case this test runs under nohup.
func withoutNohup(t *testing.T) {
	heard := make(chan os.Signal, 1)
	signal.Notify(heard, syscall.SIGHUP)
	t.Cleanup(func() { signal.Stop(heard) })
}

// TestSIGHUPWhileReadingTheConfiguration sends SIGHUP to a server that still reads its
// configuration. The server must continue and read it again. SIGTERM must end the server even if
// nobody writes to the pipe any more.
func TestSIGHUPWhileReadingTheConfiguration(t *testing.T) {
	t.Parallel()
	s, config := startReading(t, "router", "--cluster=c", "--seeds=127.0.0.1:1", "--listen=127.0.0.1:0")
	if err := s.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	if _, err := config.WriteString("log-level: info\n"); err != nil {
		t.Fatal(err)
	}
	name := config.Name()
	config.Close()
	s.await("msg=routing")
	openForReader(t, name) // the server reads it again
	s.stops()
}

// TestSignalsEndACommandThatReadsItsConfiguration checks that SIGHUP ends a client command, and
// SIGTERM any command.
func TestSignalsEndACommandThatReadsItsConfiguration(t *testing.T) {
	t.Parallel()
	s, config := startReading(t, "get", "k", "--endpoint=127.0.0.1:1")
	if err := errors.Join(s.Process.Signal(syscall.SIGHUP), config.Close()); err != nil {
		t.Fatal(err)
	}
	_ = s.Wait()
	if status, ok := s.ProcessState.Sys().(syscall.WaitStatus); !ok || status.Signal() != syscall.SIGHUP {
		t.Errorf("get ended with %v, want by SIGHUP", s.ProcessState)
	}
	s, config = startReading(t, "router", "--cluster=c", "--seeds=127.0.0.1:1", "--listen=127.0.0.1:0")
	defer config.Close()
	if err := s.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	_ = s.Wait()
	if s.ProcessState.ExitCode() != exitFailed {
		t.Errorf("router ended with %v, want exit code %d", s.ProcessState, exitFailed)
	}
}
