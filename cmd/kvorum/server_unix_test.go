//go:build unix

package main

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/internal/node/nodelog"
)

// processArguments makes this test binary act as kvorum, in a separate process with its own signals
// and outputs.
const processArguments = "TEST_PROCESS_ARGUMENTS"

func TestProcess(*testing.T) {
	if line, ok := os.LookupEnv(processArguments); ok {
		os.Args = append([]string{"kvorum"}, strings.Split(line, "\n")...)
		main()
	}
}

// process prepares the program as a separate process. It is killed after a minute, in case it
// hangs.
func process(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, os.Args[0], "-test.run=^TestProcess$")
	cmd.Env = append(os.Environ(), processArguments+"="+strings.Join(args, "\n"))
	return cmd
}

// devProcess prepares kvorum dev with a single node.
func devProcess(t *testing.T, flags ...string) *exec.Cmd {
	t.Helper()
	return process(t, append([]string{
		"dev", "--shards=1", "--nodes=1", "--listen=127.0.0.1:0", "--data=" + t.TempDir(), "--drain-time=1ms",
		"--heartbeat-timeout=300ms", "--election-timeout=300ms", "--leader-lease-timeout=300ms",
	}, flags...)...)
}

// serverProcess is a server whose log goes to a pipe.
type serverProcess struct {
	*exec.Cmd
	t     *testing.T
	url   string
	log   *os.File // the pipe's end to read
	lines *bufio.Reader
	pipe  *os.File // its other end
}

// startRouter starts a router without nodes, because that is the server that starts fastest. Every
// request for a key fails and is logged.
func startRouter(t *testing.T, flags ...string) *serverProcess {
	t.Helper()
	log, pipe, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	args := append([]string{
		"router", "--cluster=c", "--seeds=127.0.0.1:1", "--listen=127.0.0.1:0", "--leader-wait=1ms",
		"--request-timeout=100ms",
	}, flags...)
	s := &serverProcess{Cmd: process(t, args...), t: t, log: log, lines: bufio.NewReader(log), pipe: pipe}
	s.Stdout, s.Stderr = pipe, pipe
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _, _ = s.Process.Kill(), log.Close(), pipe.Close() })
	s.url = "http://" + regexp.MustCompile(`api=(\S+)`).FindStringSubmatch(s.await("msg=routing"))[1]
	return s
}

// await reads the log until a line contains text.
func (s *serverProcess) await(text string) string {
	s.t.Helper()
	for {
		line, err := s.lines.ReadString('\n')
		if err != nil {
			s.t.Fatalf("the log ends without %q: %v", text, err)
		}
		if strings.Contains(line, text) {
			return line
		}
	}
}

// serves sends a request that is logged. The reply must come even if the log is blocked.
func (s *serverProcess) serves() {
	s.t.Helper()
	reply, err := (&http.Client{Timeout: time.Minute}).Get(s.url + "/v1/kv/k")
	if err != nil {
		s.t.Fatal(err)
	}
	_ = reply.Body.Close()
	if reply.StatusCode != http.StatusServiceUnavailable {
		s.t.Errorf("a key without nodes: %s", reply.Status)
	}
}

// stops sends SIGTERM. The server must end in an orderly way.
func (s *serverProcess) stops() {
	s.t.Helper()
	if err := errors.Join(s.Process.Signal(syscall.SIGTERM), s.Wait()); err != nil {
		s.t.Errorf("after SIGTERM: %v", err)
	}
}

// fillPipe fills the pipe completely.
func (s *serverProcess) fillPipe() {
	s.t.Helper()
	fd := int(s.pipe.Fd())
	if err := syscall.SetNonblock(fd, true); err != nil {
		s.t.Fatal(err)
	}
	for _, size := range []int{4096, 1} {
		for err := error(nil); err == nil; {
			_, err = syscall.Write(fd, make([]byte, size))
		}
	}
	if err := syscall.SetNonblock(fd, false); err != nil {
		s.t.Fatal(err)
	}
}

// TestServerServesWithFullLogPipe checks that a server works if its log pipe is full and nobody
// reads it.
func TestServerServesWithFullLogPipe(t *testing.T) {
	t.Parallel()
	s := startRouter(t)
	s.fillPipe()
	s.serves()
	s.serves()
	s.stops()
}

// TestSIGQUITEndsAServerAtOnce also checks that the server prints the stacks of its goroutines if
// somebody reads its output.
func TestSIGQUITEndsAServerAtOnce(t *testing.T) {
	t.Parallel()
	for _, full := range []bool{true, false} {
		s := startRouter(t, "--log-level=info")
		if full {
			s.fillPipe()
		}
		if err := s.Process.Signal(syscall.SIGQUIT); err != nil {
			t.Fatal(err)
		}
		if !full {
			s.await("runServer")
			s.await("ended at once by SIGQUIT")
		}
		if err := s.Wait(); err == nil {
			t.Error("exit code 0")
		}
	}
}

// TestInterruptEndsACommandThatHangsInItsOutput checks the exit code too: the outcome is unknown,
// because the command may have been executed.
func TestInterruptEndsACommandThatHangsInItsOutput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, interrupt := context.WithCancel(t.Context())
		interrupt()
		hangs := make(chan struct{})
		defer close(hangs)
		if code := runClient(ctx, func() int {
			<-hangs
			return exitOK
		}); code != exitUnknown {
			t.Errorf("exit code %d, want %d", code, exitUnknown)
		}
	})
}

// TestServerServesWithoutLogReader checks that a server works after the program that reads its log
// has ended.
func TestServerServesWithoutLogReader(t *testing.T) {
	t.Parallel()
	s := startRouter(t)
	if err := errors.Join(s.pipe.Close(), s.log.Close()); err != nil {
		t.Fatal(err)
	}
	s.serves()
	s.stops()
}

// TestDevServesWithoutOutputReader checks that kvorum dev works after the reader of its output has
// ended, as in 'kvorum dev | head -1'.
func TestDevServesWithoutOutputReader(t *testing.T) {
	dev := devProcess(t)
	output, err := dev.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := dev.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = dev.Process.Kill() }) // fails if it has already ended
	for lines := bufio.NewScanner(output); ; {
		if !lines.Scan() {
			t.Fatalf("the output ends early: %v", lines.Err())
		}
		if strings.Contains(lines.Text(), "Ctrl-C stops it.") {
			break
		}
	}
	// At the end it prints another line, which must not be a problem.
	if err := errors.Join(output.Close(), dev.Process.Signal(syscall.SIGTERM), dev.Wait()); err != nil {
		t.Errorf("after SIGTERM: %v", err)
	}
}

// TestSIGHUPReadsTheConfigurationAgain checks that SIGHUP has no other effect.
func TestSIGHUPReadsTheConfigurationAgain(t *testing.T) {
	t.Parallel()
	config := filepath.Join(t.TempDir(), "kvorum.yaml")
	hangUp := func(s *serverProcess, text, want string) {
		t.Helper()
		if err := errors.Join(os.WriteFile(config, []byte(text), 0o600), s.Process.Signal(syscall.SIGHUP)); err != nil {
			t.Fatal(err)
		}
		if line := s.await("configuration"); !strings.Contains(line, want) {
			t.Errorf("%q: the log says %q, want %q", text, line, want)
		}
	}
	if err := os.WriteFile(config, []byte("log-level: info\nmax-requests: 10\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s := startRouter(t, "--config", config, "--leader-wait=2ms")
	hangUp(s, "log-level: info\nmax-requests: 10\n", "nothing has changed")
	hangUp(s, "log-level: error\nmax-requests: 20\nread-attempt: 2s\nshutdown-grace: 8s\nleader-wait: 5s\n",
		`changed="log-level=error max-requests=20 shutdown-grace=8s" needs_a_restart=read-attempt`)
	hangUp(s, "log-level: loud\n", "all stays as it was")
	hangUp(s, "read-attempt: 0s\n", "read-attempt")
	s.serves() // not logged, because the level is error now
	hangUp(s, "log-format: json\n", `"changed":"log-format=json log-level=info`)
	s.serves()
	s.await(`"msg":"request failed"`)
	s.stops()
}

// TestStopEndsSoonAfterTheGracePeriod checks that the process ends soon after --shutdown-grace,
// whatever blocks it.
func TestStopEndsSoonAfterTheGracePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for name, command := range map[string]func(s *server, released chan struct{}) error{
			"does not hear of the signal": func(_ *server, released chan struct{}) error {
				<-released
				return nil
			},
			"can't be closed": func(s *server, released chan struct{}) error {
				return s.close(func(context.Context) error {
					<-released
					return nil
				})
			},
		} {
			ctx, cancel := context.WithCancel(t.Context())
			s := &server{log: nodelog.New(io.Discard, nil), end: cancel}
			s.grace.Store(int64(9 * time.Second))
			if name == "does not hear of the signal" {
				cancel()
			}
			released, started := make(chan struct{}), time.Now()
			err := s.run(ctx, func() error { return command(s, released) })
			if took := time.Since(started); err == nil || took != 9*time.Second+afterGrace {
				t.Errorf("%s: %v after %s", name, err, took)
			}
			close(released)
			s.log.Close(time.Minute)
		}
	})
}

// TestImportDoesNotWaitForItsProgressOutput checks that an import continues if nobody reads its
// progress.
func TestImportDoesNotWaitForItsProgressOutput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, stderr := io.Pipe()
		m, _ := newMeter(stderr, "importing", "lines stored", -1).(*plainMeter)
		for range 3 {
			<-time.After(plainEvery)
			m.Show(0, 0)
		}
		m.End(0, 0)
		_ = reader.Close()
	})
}
