//go:build integration

package main

import (
	"bufio"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// openTerminal creates a terminal. The output of programs in it can be read from master. Closing
// master closes the terminal.
func openTerminal(t *testing.T) (master, terminal *os.File) {
	t.Helper()
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { master.Close() })
	number, err := unix.IoctlGetInt(int(master.Fd()), unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	terminal, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { terminal.Close() })
	return master, terminal
}

// TestDevEndsWithItsTerminal checks that SIGHUP ends kvorum dev only after its terminal was closed.
func TestDevEndsWithItsTerminal(t *testing.T) {
	withoutNohup(t)
	master, terminal := openTerminal(t)
	dev := devProcess(t, "--log-level=info")
	dev.Stdin, dev.Stdout, dev.Stderr = terminal, terminal, terminal
	dev.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := dev.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = dev.Process.Kill() }) // fails if it has already ended
	output := bufio.NewReader(master)
	await := func(text string) {
		t.Helper()
		for {
			line, err := output.ReadString('\n')
			if err != nil {
				t.Fatalf("the output ends without %q: %v", text, err)
			}
			if strings.Contains(line, text) {
				return
			}
		}
	}
	await("Ctrl-C stops it.")
	if err := dev.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	await("nothing has changed")
	if err := master.Close(); err != nil { // the kernel sends SIGHUP
		t.Fatal(err)
	}
	if err := dev.Wait(); err != nil {
		t.Errorf("after the terminal was closed: %v", err)
	}
}

// TestNohupSurvivesAClosedTerminal checks that kvorum dev continues under nohup after its terminal
// was closed.
func TestNohupSurvivesAClosedTerminal(t *testing.T) {
	for _, test := range []struct {
		command string
		nohup   bool
		ends    bool
	}{{"dev", false, true}, {"dev", true, false}, {"router --cluster=c --seeds=h:1", false, false}} {
		master, terminal := openTerminal(t)
		command, _, err := parse(new(commands), strings.Fields(test.command), terminal, terminal)
		if err != nil {
			t.Fatal(err)
		}
		withoutNohup(t)
		if test.nohup {
			signal.Ignore(syscall.SIGHUP)
		}
		caught := catchHangups(terminal)
		closed := caught.closedTerminal(command, terminal)
		if closed() {
			t.Errorf("%+v: closed while it is open", test)
		}
		if err := master.Close(); err != nil {
			t.Fatal(err)
		}
		if closed() != test.ends {
			t.Errorf("%+v: it says %t after the terminal was closed", test, !test.ends)
		}
		signal.Stop(caught.signals)
	}
}
