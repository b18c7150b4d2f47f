//go:build integration

package main

import (
	"bufio"
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

// useTerminal makes cmd the leader of a session with a new terminal, and returns the other side.
func useTerminal(t *testing.T, cmd *exec.Cmd) (master *os.File) {
	master, terminal := openTerminal(t)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = terminal, terminal, terminal
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	return master
}

func TestKilledLockLeavesNoProcess(t *testing.T) {
	url := testcluster.Start(t)
	for name, script := range map[string]string{
		"at once":           `sleep 60 & kill -9 $PPID; wait`,
		"in a terminal":     `sleep 60 & kill -9 $PPID; wait`,
		"by a crash":        `sleep 60 & kill -ABRT $PPID; wait`,
		"after the command": `(while kill -0 $$; do sleep 0.01; done; kill -9 $PPID; sleep 60) &`,
	} {
		t.Run(name, func(t *testing.T) {
			cmd := exec.Command(ownProgram(t), "lock", name, "--endpoint="+url, "--", "sh", "-c",
				"trap '' HUP TERM IO; echo started >&3; "+script)
			cmd.Env = append(os.Environ(), actAsProgram+"=1")
			if name == "in a terminal" {
				useTerminal(t, cmd)
			}
			out, inherited, err := os.Pipe()
			cmd.ExtraFiles = []*os.File{inherited}
			if err := errors.Join(err, cmd.Start(), inherited.Close()); err != nil {
				t.Fatal(err)
			}
			defer out.Close()
			_ = cmd.Wait()
			_ = out.SetReadDeadline(time.Now().Add(10 * time.Second))
			if text, err := io.ReadAll(out); err != nil || string(text) != "started\n" {
				t.Errorf("not all processes have ended: %q, %v", text, err)
			}
		})
	}
}

func TestCommandOfLockUsesTheTerminal(t *testing.T) {
	const ctrlC, ctrlZ = "\x03", "\x1a"
	const reads = `'echo ready; read a; echo got $a; read a; echo got $a'`
	const sleeps = `'trap "echo interrupted; exit" INT; echo ready; while :; do sleep 0.01; done'`
	lock := ownProgram(t) + " lock a --endpoint=" + testcluster.Start(t) + " -- sh -c "
	for name, test := range map[string]struct {
		script string
		dialog []string // output and input in turns
	}{
		"alone":       {"exec " + lock + reads, []string{"ready", "1\n", "got 1", ctrlZ + "2\n", "got 2"}},
		"in a script": {lock + reads + "; read b; echo then $b", []string{"ready", "1\n2\n3\n", "then 3"}},
		"Ctrl-C":      {"exec " + lock + sleeps, []string{"ready", ctrlC, "interrupted"}},
		"Ctrl-C in a script": {
			"trap 'echo script, too' INT; " + lock + sleeps + "; true",
			[]string{"ready", ctrlC, "interrupted", "", "script, too"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			cmd := exec.Command("sh", "-c", test.script)
			cmd.Env = append(os.Environ(), actAsProgram+"=1")
			master := useTerminal(t, cmd)
			if err := errors.Join(cmd.Start(), cmd.Stdin.(*os.File).Close()); err != nil {
				t.Fatal(err)
			}
			defer time.AfterFunc(30*time.Second, func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }).Stop()
			defer func() { _ = cmd.Wait() }()
			lines := bufio.NewScanner(master)
			for i, text := range test.dialog {
				if i%2 == 1 {
					_, _ = master.WriteString(text)
					continue
				}
				for !strings.Contains(lines.Text(), text) {
					if !lines.Scan() {
						t.Fatalf("the output ends without %q", text)
					}
				}
			}
		})
	}
}
