package main

import (
	"io"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"syscall"

	"github.com/alecthomas/kong"
)

// handleSignals handles signals that would otherwise end or stop a server because of a change in
// its environment, until restore is called:
//   - SIGPIPE: the program that read an output has ended.
//   - SIGTTOU: a server in the background writes to a terminal that does not allow it.
//   - SIGHUP: an operator wants the configuration to be read again, or the session has ended in
//     which the server was started. If that was a terminal, kvorum dev ends as it does on SIGTERM.
//
// SIGQUIT ends the server at once with the stacks of all goroutines, like any Go program. The
// stacks go to the log, because writing them directly to standard error could block.
func (s *server) handleSignals(hangups hangups, terminalClosed func() bool) (restore func()) {
	ignored := append(terminalSignals(), syscall.SIGPIPE)
	signal.Ignore(ignored...)
	signals, ended := hangups.signals, make(chan struct{})
	signal.Notify(signals, syscall.SIGHUP, syscall.SIGQUIT)
	reloads := make(chan struct{}, 1)
	go func() { // restore does not wait for this goroutine, because it may hang while reading the --config file
		for range reloads {
			s.settings.reload()
		}
	}()
	go func() {
		defer close(ended)
		defer close(reloads)
		for received := range signals {
			switch {
			case received == syscall.SIGQUIT:
				_, _ = s.log.Writer().Write(stacks()) // does not fail
				close(s.quit)
				return
			case terminalClosed():
				s.end()
			default:
				select {
				case reloads <- struct{}{}:
				default: // a reload is already pending, and will read the latest configuration
				}
			}
		}
	}()
	return func() {
		signal.Stop(signals)
		close(signals)
		<-ended
		signal.Reset(ignored...)
	}
}

// hangups collects the SIGHUPs that arrive from the start of the program. They must be caught
// before the arguments are parsed, because SIGHUP must not end a server, and only the arguments
// tell whether the command is a server.
type hangups struct {
	signals  chan os.Signal
	terminal bool // the program was started on a terminal, and not under nohup
}

func catchHangups(outputs ...io.Writer) hangups {
	h := hangups{signals: make(chan os.Signal, 2)}
	if !hangupIgnored() {
		h.terminal = onTerminal(outputs)
		signal.Notify(h.signals, syscall.SIGHUP)
	}
	return h
}

// release restores the default behaviour of SIGHUP, which ends the program. This includes a SIGHUP
// that has already arrived.
func (h hangups) release() {
	signal.Stop(h.signals)
	select {
	case received := <-h.signals:
		if self, err := os.FindProcess(os.Getpid()); err == nil {
			_ = self.Signal(received) // fails only where there is no SIGHUP
		}
	default:
	}
}

// closedTerminal returns a function that reports whether the terminal in which kvorum dev was
// started has been closed. For other commands and under nohup it always returns false.
func (h hangups) closedTerminal(command *kong.Context, outputs ...io.Writer) func() bool {
	return func() bool { return h.terminal && command.Selected().Name == "dev" && !onTerminal(outputs) }
}

func onTerminal(outputs []io.Writer) bool {
	return slices.ContainsFunc(outputs, func(w io.Writer) bool { return isTerminal(w) })
}

// stacks returns the stacks of all goroutines, as Go prints them when it ends a program.
func stacks() []byte {
	for size := 1 << 20; ; size *= 2 {
		buffer := make([]byte, size)
		if n := runtime.Stack(buffer, true); n < size || size >= mostStacks {
			return append(buffer[:n], '\n')
		}
	}
}

// mostStacks limits the size of the result of stacks, in bytes.
const mostStacks = 64 << 20
