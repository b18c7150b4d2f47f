//go:build unix

package main

import (
	"os"
	"os/signal"
	"syscall"
)

// terminalSignals returns the signals that stop a background program because of its terminal.
func terminalSignals() []os.Signal { return []os.Signal{syscall.SIGTTOU} }

// hangupIgnored reports whether the program was told to outlive its session, as nohup does.
func hangupIgnored() bool { return signal.Ignored(syscall.SIGHUP) }

// passedSignals returns the signals that 'kvorum lock' forwards to its command. If shareTerminal is
// set, both processes are in the terminal's process group. The terminal then sends SIGINT and
// SIGQUIT to the command directly, so these are not forwarded.
func passedSignals(shareTerminal bool) []os.Signal {
	signals := []os.Signal{syscall.SIGTERM, syscall.SIGUSR1, syscall.SIGUSR2}
	if !hangupIgnored() { // under nohup, catching SIGHUP here would keep the command from inheriting that it is ignored
		signals = append(signals, syscall.SIGHUP)
	}
	if !shareTerminal {
		signals = append(signals, syscall.SIGINT, syscall.SIGQUIT)
	}
	return signals
}
