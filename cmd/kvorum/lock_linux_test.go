//go:build integration

package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/cli"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

func TestLockRunsCommand(t *testing.T) {
	url := testcluster.Start(t)
	kv := testcluster.Connect(t, client.Config{Endpoints: []string{url}})
	nested := "TEST_IS_KVORUM=1 " + ownProgram(t) + " lock a --endpoint=" + url
	for name, test := range map[string]struct {
		args   []string
		script string // for sh
		stdin  string
		stdout string
		stderr string // contained
		code   int
	}{
		"output, token, code": {nil, `test "$KVORUM_LOCK_TOKEN" -gt 0 && cat && exit 7`, "in", "in", "", 7},
		"ended by a signal":   {nil, "kill -9 $$", "", "", "", 137},
		"held, no wait": {
			nil,
			nested + " --wait=0s -- echo no",
			"",
			"",
			`lock "a": another process has the lock: process `,
			exitNotMatched,
		},
		"held, short wait": {
			nil,
			nested + " --wait=2s -- echo no",
			"",
			"",
			`lock "a": another process has the lock: process `,
			exitNotMatched,
		},
		"condition": {
			nil,
			`printf '{"compare":[%s],"then":[{"op":"get","key":"b"}]}' "$KVORUM_LOCK_CONDITION" | TEST_IS_KVORUM=1 ` +
				ownProgram(t) + " txn --endpoint=" + url + " >/dev/null",
			"",
			"",
			"",
			0,
		},
		"a child of it, lost": {
			[]string{"--ttl=300ms"},
			"curl -s -X DELETE " + url + "/v1/kv/lock:a; sh -c 'while :; do :; done'; true",
			"",
			"",
			"the lock was lost",
			exitFailed,
		},
		"the lock is lost": {
			[]string{"--ttl=300ms"},
			"curl -s -X DELETE " + url + "/v1/kv/lock:a; read never",
			"",
			"",
			"the lock was lost",
			exitFailed,
		},
		"deaf, and lost": {
			[]string{"--ttl=300ms"},
			"trap '' TERM; curl -s -X DELETE " + url + "/v1/kv/lock:a; while :; do :; done",
			"",
			"",
			"the lock was lost",
			exitFailed,
		},
	} {
		t.Run(name, func(t *testing.T) {
			// A process of its own, as in-process its standard input would not be a file.
			cmd := exec.Command(ownProgram(t), append(append([]string{"lock", "a", "--endpoint=" + url}, test.args...),
				"--", "sh", "-c", test.script)...)
			cmd.Env = append(os.Environ(), actAsProgram+"=1")
			var stderr strings.Builder
			cmd.Stderr = &stderr
			in, err := cmd.StdinPipe()
			if err != nil {
				t.Fatal(err)
			}
			if test.stdin != "" {
				_, _ = in.Write([]byte(test.stdin))
				in.Close()
			}
			stdout, _ := cmd.Output()
			code := cmd.ProcessState.ExitCode()
			if code != test.code || string(stdout) != test.stdout || !strings.Contains(stderr.String(), test.stderr) ||
				(test.stderr == "" && stderr.String() != "") {
				t.Errorf("exit code %d, want %d\n%s\n%s", code, test.code, stdout, stderr.String())
			}
			if item, err := kv.Get(t.Context(), "lock:a"); err == nil {
				t.Errorf("the lock is still taken: %s", item.Value)
			}
		})
	}
	_, stderr, code := kvorum(t, "", "lock", "a", "--endpoint=127.0.0.1:1", "--", "no-such-program")
	if code != exitFailed || !strings.Contains(stderr, "not found") {
		t.Errorf("%d %s", code, stderr)
	}
}

// TestLockPassesSignals: the command decides how it ends, and the lock is free only then.
func TestLockPassesSignals(t *testing.T) {
	withoutNohup(t)
	url := testcluster.Start(t)
	kv := testcluster.Connect(t, client.Config{Endpoints: []string{url}})
	for _, passed := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGUSR1} {
		const script = `trap 'echo heard; read line; exit 5' TERM INT HUP USR1; echo ready; while :; ` +
			`do sleep 0.01; done`
		cmd := exec.Command(ownProgram(t), "lock", "a", "--endpoint="+url, "--", "sh", "-c", script)
		cmd.Env = append(os.Environ(), actAsProgram+"=1")
		in, _ := cmd.StdinPipe()
		out, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		lines := bufio.NewScanner(out)
		lines.Scan()
		if err := cmd.Process.Signal(passed); err != nil {
			t.Fatal(err)
		}
		if lines.Scan(); lines.Text() != "heard" {
			t.Errorf("%s: %q", passed, lines.Text())
		}
		if _, err := kv.Get(t.Context(), "lock:a"); err != nil {
			t.Errorf("%s: the lock is free while the command runs: %v", passed, err)
		}
		ended := make(chan struct{})
		go func() {
			_ = cmd.Wait()
			close(ended)
		}()
		if passed == syscall.SIGTERM {
			select { // other commands may not take longer after an interrupt
			case <-ended:
				t.Error("kvorum does not wait for the command")
			case <-time.After(afterInterrupt + 500*time.Millisecond):
			}
		}
		in.Close()
		<-ended
		if code := cmd.ProcessState.ExitCode(); code != 5 {
			t.Errorf("%s: exit code %d", passed, code)
		}
	}
}

func TestLockRefusesEmptyNameAndNoTTL(t *testing.T) {
	for want, args := range map[string][]string{
		"the name of the lock is empty": {"lock", ""},
		"--ttl 0s is too short":         {"lock", "a", "--ttl=0s"},
	} {
		_, stderr, code := kvorum(t, "", append(args, "--endpoint=127.0.0.1:1", "--attempts=1", "--", "true")...)
		if code != exitUsage || !strings.Contains(stderr, want) {
			t.Errorf("%q: exit code %d, %s", args, code, stderr)
		}
	}
}

// TestLockWithWaitShorterThanARequest: --wait limits the wait for another holder, not for a reply.
func TestLockWithWaitShorterThanARequest(t *testing.T) {
	url := testcluster.Start(t)
	args := []string{"lock", "a", "--wait=1ns", "--endpoint=" + url, "--", "true"}
	if _, stderr, code := kvorum(t, "", args...); code != exitOK {
		t.Errorf("a free lock: exit code %d, %s", code, stderr)
	}
	if _, stderr, code := kvorum(t, "", "put", "lock:a", "taken", "--endpoint="+url); code != exitOK {
		t.Fatal(stderr)
	}
	_, stderr, code := kvorum(t, "", args...)
	if code != exitNotMatched || strings.Contains(stderr, "is a node running") {
		t.Errorf("a taken lock: exit code %d, %s", code, stderr)
	}
}

// TestLockIsNotSuspendedWithoutItsCommand: a suspended kvorum would not pass SIGUSR1 on.
func TestLockIsNotSuspendedWithoutItsCommand(t *testing.T) {
	const script = `trap 'echo heard' USR1; grep SigIgn /proc/self/status; while :; do sleep 0.01; done`
	cmd := exec.Command(ownProgram(t), "lock", "a", "--endpoint="+testcluster.Start(t), "--", "sh", "-c", script)
	cmd.Env = append(os.Environ(), actAsProgram+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // in an orphaned group the signals do nothing
	out, stdout, err := os.Pipe()
	cmd.Stdout = stdout
	if err := errors.Join(err, cmd.Start(), stdout.Close()); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		out.Close()
	}()
	_ = out.SetReadDeadline(time.Now().Add(20 * time.Second))
	lines := bufio.NewScanner(out)
	lines.Scan()
	var ignored uint64
	if _, err := fmt.Sscanf(lines.Text(), "SigIgn: %x", &ignored); err != nil {
		t.Fatalf("%q: %v", lines.Text(), err)
	}
	for _, stop := range []syscall.Signal{syscall.SIGTSTP, syscall.SIGTTIN, syscall.SIGTTOU} {
		if ignored&(1<<(stop-1)) != 0 {
			t.Errorf("the command ignores %q", stop)
		}
		for _, sent := range []syscall.Signal{stop, syscall.SIGUSR1} {
			if err := cmd.Process.Signal(sent); err != nil {
				t.Fatal(err)
			}
		}
		if !lines.Scan() {
			t.Fatalf("after %q the command runs without kvorum: %v", stop, lines.Err())
		}
	}
}

// supervised is a shell script in a group of its own, as 'kvorum lock' runs it.
type supervised struct {
	cmd     *exec.Cmd
	signals chan os.Signal
	lost    chan struct{}
	result  chan error
	in, out *os.File // all processes of the script have the other ends
}

// superviseScript returns when the script has printed a line.
func superviseScript(t *testing.T, script string) *supervised {
	t.Helper()
	s := &supervised{
		cmd:     exec.Command("sh", "-c", script),
		signals: make(chan os.Signal, 1),
		lost:    make(chan struct{}),
		result:  make(chan error, 1),
	}
	stdin, in, err1 := os.Pipe()
	out, stdout, err2 := os.Pipe()
	s.in, s.out, s.cmd.Stdin, s.cmd.Stdout = in, out, stdin, stdout
	group, err3 := startGroup(s.cmd)
	if err := errors.Join(err1, err2, err3, stdin.Close(), stdout.Close()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		group.close()
		in.Close()
		out.Close()
	})
	go func() { s.result <- (&lockCmd{TTL: time.Second}).supervise(group, s.signals, s.lost) }()
	_ = out.SetReadDeadline(time.Now().Add(10 * time.Second))
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	return s
}

// wantEnd waits until all processes have ended, and checks the result.
func (s *supervised) wantEnd(t *testing.T, want error) {
	t.Helper()
	if _, err := io.ReadAll(s.out); err != nil {
		t.Fatalf("a child process still runs: %v", err)
	}
	select {
	case got := <-s.result:
		if !errors.Is(got, want) {
			t.Errorf("the result is %v, want %v", got, want)
		}
	case <-time.After(10 * time.Second):
		t.Error("the lock is held although all processes have ended")
	}
}

func TestLockEndsChildProcesses(t *testing.T) {
	s := superviseScript(t, `sh -c 'echo ready; read line'; echo done`)
	s.signals <- syscall.SIGTERM
	s.wantEnd(t, cli.ExitError{Code: 128 + int(syscall.SIGTERM)})
}

func TestLockIsHeldForBackgroundJobs(t *testing.T) {
	// The job prints its line when the command is gone.
	const script = `exec 3<&0; (trap '' TERM; while kill -0 $$; do sleep 0.01; done; echo alone; ` +
		`read line <&3) & exit 7`
	for name, test := range map[string]struct {
		end  func(*supervised)
		want error
	}{
		"the job ends":     {func(s *supervised) { s.in.Close() }, cli.ExitError{Code: 7}},
		"a signal":         {func(s *supervised) { s.signals <- syscall.SIGUSR1 }, cli.ExitError{Code: 7}},
		"the lock is lost": {func(s *supervised) { close(s.lost) }, errLockLost},
	} {
		t.Run(name, func(t *testing.T) {
			s := superviseScript(t, script)
			if len(s.result) > 0 {
				t.Fatal("the lock is released while a job runs")
			}
			test.end(s)
			s.wantEnd(t, test.want)
		})
	}
}

// TestLockIsNotHeldForZombies: this test is the parent that does not remove one.
func TestLockIsNotHeldForZombies(t *testing.T) {
	s := superviseScript(t, "echo ready; read line; true")
	zombie := exec.Command("true")
	zombie.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: s.cmd.Process.Pid}
	if err := zombie.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = zombie.Wait() }()
	s.in.Close()
	s.wantEnd(t, nil)
}

func TestLockUnderNohupIgnoresHangups(t *testing.T) {
	cmd := exec.Command("nohup", ownProgram(t), "lock", "a", "--endpoint="+testcluster.Start(t), "--", "sh", "-c",
		"kill -HUP $PPID $$; echo alive")
	cmd.Env = append(os.Environ(), actAsProgram+"=1")
	if out, err := cmd.Output(); err != nil || string(out) != "alive\n" {
		t.Errorf("%q, %v", out, err)
	}
}
