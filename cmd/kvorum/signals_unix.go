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

// passedSignals returns the signals that 'kvorum lock' passes on to its command. A terminal sends
// some to both if they share its process group.
func passedSignals(shareTerminal bool) []os.Signal {
	signals := []os.Signal{syscall.SIGTERM, syscall.SIGUSR1, syscall.SIGUSR2}
	if !hangupIgnored() { // the command ignores it only if this program still does
		signals = append(signals, syscall.SIGHUP)
	}
	if !shareTerminal {
		signals = append(signals, syscall.SIGINT, syscall.SIGQUIT)
	}
	return signals
}
