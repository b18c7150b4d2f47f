package main

import (
	"bufio"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/testcluster"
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
		"held, no wait":       {nil, nested + " --wait=0s -- echo no", "", "", `lock "a": another one has the lock: process `, exitNotMatched},
		"held, short wait":    {nil, nested + " --wait=2s -- echo no", "", "", `lock "a": another one has the lock: process `, exitNotMatched},
		"condition":           {nil, `printf '{"compare":[%s],"then":[{"op":"get","key":"b"}]}' "$KVORUM_LOCK_CONDITION" | TEST_IS_KVORUM=1 ` + ownProgram(t) + " txn --endpoint=" + url + " >/dev/null", "", "", "", 0},
		"a child of it, lost": {[]string{"--ttl=300ms"}, "curl -s -X DELETE " + url + "/v1/kv/lock:a; sh -c 'while :; do :; done'; true", "", "", "the lock was lost", exitFailed},
		"the lock is lost":    {[]string{"--ttl=300ms"}, "curl -s -X DELETE " + url + "/v1/kv/lock:a; read never", "", "", "the lock was lost", exitFailed},
		"deaf, and lost":      {[]string{"--ttl=300ms"}, "trap '' TERM; curl -s -X DELETE " + url + "/v1/kv/lock:a; while :; do :; done", "", "", "the lock was lost", exitFailed},
	} {
		t.Run(name, func(t *testing.T) {
			if strings.Contains(test.script, "curl") {
				needTools(t, "curl")
			}
			// A process of its own, as in-process its standard input would not be a file.
			cmd := exec.Command(ownProgram(t), append(append([]string{"lock", "a", "--endpoint=" + url}, test.args...), "--", "sh", "-c", test.script)...)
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
			if code := cmd.ProcessState.ExitCode(); code != test.code || string(stdout) != test.stdout || !strings.Contains(stderr.String(), test.stderr) || test.stderr == "" && stderr.String() != "" {
				t.Errorf("exit code %d, want %d\n%s\n%s", code, test.code, stdout, stderr.String())
			}
			if item, err := kv.Get(t.Context(), "lock:a"); err == nil {
				t.Errorf("the lock is still taken: %s", item.Value)
			}
		})
	}
	if _, stderr, code := kvorum(t, "", "lock", "a", "--endpoint=127.0.0.1:1", "--", "no-such-program"); code != exitFailed || !strings.Contains(stderr, "not found") {
		t.Errorf("%d %s", code, stderr)
	}
}

// TestLockPassesSignals: the command decides how it ends, and the lock is free only then.
func TestLockPassesSignals(t *testing.T) {
	url := testcluster.Start(t)
	kv := testcluster.Connect(t, client.Config{Endpoints: []string{url}})
	for _, passed := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGUSR1} {
		const script = `trap 'echo heard; read line; exit 5' TERM INT HUP USR1; echo ready; while :; do sleep 0.01; done`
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
		go func() { _ = cmd.Wait(); close(ended) }()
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
