package main

import (
	"bytes"
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"
)

// devCluster is a `kvorum dev` that this test runs.
type devCluster struct {
	url  string
	stop func() (stdout, stderr string, code int)
}

// syncBuffer is a buffer that can be read while the program writes to it.
type syncBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
	grew chan struct{} // signals that text may have grown
}

func (b *syncBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	select {
	case b.grew <- struct{}{}:
	default:
	}
	return b.text.Write(p)
}

func (b *syncBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// startDev starts a cluster and waits until it prints that it is ready, with its address.
func startDev(t *testing.T, flags ...string) *devCluster {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	stdout, stderr := &syncBuffer{grew: make(chan struct{}, 1)}, &syncBuffer{grew: make(chan struct{}, 1)}
	// Leaders must outlast a stall of the machine. The first election waits for no timeout.
	args := append([]string{
		"dev", "--listen=127.0.0.1:0", "--log-level=error", "--drain-time=1ms", "--heartbeat-timeout=2s",
		"--election-timeout=2s", "--leader-lease-timeout=2s",
	}, flags...)
	ended := make(chan int, 1)
	go func() { ended <- run(ctx, args, strings.NewReader(""), stdout, stderr) }()
	stop := sync.OnceValues(func() (int, error) {
		cancel()
		return <-ended, nil
	})
	t.Cleanup(func() { _, _ = stop() })
	cluster := &devCluster{stop: func() (string, string, int) {
		code, _ := stop()
		return stdout.String(), stderr.String(), code
	}}
	api := regexp.MustCompile(`API +(http://\S+)`)
	limit := time.After(60 * time.Second)
	for {
		if text := stdout.String(); strings.Contains(text, "Ctrl-C stops it.") {
			cluster.url = api.FindStringSubmatch(text)[1]
			return cluster
		}
		select {
		case <-stdout.grew:
		case code := <-ended:
			t.Fatalf("dev ended with %d\n%s\n%s", code, stdout, stderr)
		case <-limit:
			t.Fatalf("dev did not get ready\n%s\n%s", stdout, stderr)
		}
	}
}

// TestDevClusterKeepsItsData runs all commands against a real cluster, and starts it a second time
// with the same data.
func TestDevClusterKeepsItsData(t *testing.T) {
	t.Parallel()
	directory := filepath.Join(t.TempDir(), "data")
	dev := startDev(t, "--data", directory)
	do := func(want string, code int, args ...string) string {
		t.Helper()
		stdout, stderr, got := kvorum(t, "", append(args, "--endpoint", dev.url)...)
		if got != code || !strings.Contains(stdout+stderr, want) {
			t.Errorf("%q: exit code %d, want %d\n%s%s\ndoes not contain %q", args, got, code, stdout, stderr, want)
		}
		return stdout
	}
	do("created user:a at revision 1 (shard 1, node n", exitOK, "put", "user:a", "Ada")
	do("Ada", exitOK, "get", "user:a", "--direct")
	do("linearizable; ", exitOK, "get", "user:a", "--receipt")
	do("412 precondition-failed", exitNotMatched, "update", "user:b", "Bob")
	do("404 not-found", exitNotMatched, "delete", "user:b")
	do("replaced user:a at revision 2", exitOK, "update", "user:a", "Eve", "--if-revision=1")
	do("412", exitNotMatched, "put", "user:a", "x", "--if-absent")
	do(`created "a//../b/\x00"`, exitOK, "put", "a//../b/\x00", "odd", "--direct")
	do("422 idempotency-key-reused", exitFailed, "put", "twice", "2", "--idempotency-key="+writeWithKey(t, do))

	words := wordFile(t, 2000)
	do("2000 lines stored", exitOK, "import", "--lines", words, "--progress", filepath.Join(t.TempDir(), "p"))
	do("word-1999\t2000\n", exitOK, "list", "--prefix=word-")
	listing := do(`{"key":"user:a","value":"Eve","revision":2}`, exitOK, "list", "--json", "--limit=100000")
	if n := strings.Count(listing, "\n"); n != 2003 {
		t.Errorf("%d keys are listed, want 2003", n)
	}
	do("3 nodes, 3 shards, slot function last-byte", exitOK, "cluster", "status")
	do(`"slot_function": "last-byte"`, exitOK, "cluster", "status", "--json")
	do("replicas: 3\nleader zone: any", exitOK, "cluster", "settings")
	do("auto split: off", exitOK, "cluster", "settings", "--auto-split", "off")
	do("give 1, 3, 5 or 7", exitFailed, "cluster", "settings", "--replicas=4")
	do("no node that can lead is in zone", exitFailed, "cluster", "settings", "--leader-zone=mars")
	do("applies the change automatically", exitOK, "cluster", "settings", "--replicas=3", "--no-leader-zone")
	do("leads now", exitOK, "cluster", "transfer-leader", "--shard=2")
	do("shard 2: n3: snapshot at index", exitOK, "cluster", "snapshot")
	do("409", exitFailed, "cluster", "transfer-leader", "--shard=1", "--to=nobody")
	if stdout, stderr, code := kvorum(t, "", "health", dev.url+"/v1/health/ready"); code != exitOK {
		t.Error(stdout, stderr)
	}

	stdout, stderr, code := dev.stop()
	if code != exitOK || !strings.Contains(stdout, "The data is kept in "+directory) {
		t.Errorf("dev ended with %d\n%s\n%s", code, stdout, stderr)
	}
	dev = startDev(t, "--data", directory)
	if again := do("", exitOK, "list", "--json", "--limit=100000"); again != listing {
		t.Errorf("after a restart the listing has %d bytes, before %d", len(again), len(listing))
	}
	// The cluster is ready only after every replica has caught up, so a bounded read returns the
	// data of the first run.
	do("bounded; ", exitOK, "get", "user:a", "--receipt", "--consistency=bounded", "--max-stale=10s")
	dev.stop()
	_, stderr, code = kvorum(t, "", "dev", "--data", directory, "--shards=2", "--listen=127.0.0.1:0")
	if code != exitFailed || !strings.Contains(stderr, "--shards 3 --nodes 3") {
		t.Errorf("other shards on the same data: %d %s", code, stderr)
	}
}

// writeWithKey writes with an idempotency key and returns the key.
func writeWithKey(t *testing.T, do func(want string, code int, args ...string) string) string {
	t.Helper()
	do("created twice", exitOK, "put", "twice", "1", "--idempotency-key=key-1")
	do("created twice at revision 1", exitOK, "put", "twice", "1", "--idempotency-key=key-1")
	return "key-1"
}

// TestDevRemovesTemporaryData checks that the default data directory is temporary and removed at
// the end.
func TestDevRemovesTemporaryData(t *testing.T) {
	t.Parallel()
	dev := startDev(t, "--shards=1", "--nodes=1")
	stdout, stderr, code := dev.stop()
	directory := regexp.MustCompile(`data +(\S+) \(temporary`).FindStringSubmatch(stdout)
	if code != exitOK || directory == nil || !strings.Contains(stdout, "The temporary data is removed.") {
		t.Fatalf("dev ended with %d\n%s\n%s", code, stdout, stderr)
	}
	for line := range strings.SplitSeq(stdout, "\n") {
		if len(line) > 80 {
			t.Errorf("wider than many terminals: %s", line)
		}
	}
	if _, err := os.Stat(directory[1]); !os.IsNotExist(err) {
		t.Errorf("%s is still there: %v", directory[1], err)
	}
}

func TestLongReasonToWaitIsWrapped(t *testing.T) {
	text := stillWaiting(errors.New(strings.Repeat("shard 1 has no leader; ", 12)))
	if regexp.MustCompile(`.{81}`).MatchString(text) || strings.Count(text, "leader") != 12 {
		t.Error(text)
	}
}

// TestDevSaysWhatItDoesAtOnce checks that dev prints what it is doing before any step that can take
// long or fail.
func TestDevSaysWhatItDoesAtOnce(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	stdout, stderr, code := kvorum(t, "", "dev", "--listen", taken.Addr().String())
	if code != exitFailed || !strings.HasPrefix(stdout, "Starting 3 nodes") ||
		!strings.Contains(stderr, "address already in use") {
		t.Errorf("code %d\n%s\n%s", code, stdout, stderr)
	}
}

func TestWildcardAddressBecomesDialable(t *testing.T) {
	for listener, want := range map[string]string{
		"[::]:81":     "127.0.0.1:81",
		"0.0.0.0:81":  "127.0.0.1:81",
		"10.0.0.1:81": "10.0.0.1:81",
		"[::1]:81":    "[::1]:81",
	} {
		if got := dialable(listener); got != want {
			t.Errorf("%s: %s, want %s", listener, got, want)
		}
	}
}

// TestStatusNoticesEndpointsOfTwoClusters: a node that was started without --join has a cluster of
// its own, and clients would write to one or the other.
func TestStatusNoticesEndpointsOfTwoClusters(t *testing.T) {
	t.Parallel()
	one, two := startDev(t, "--nodes=1", "--shards=1"), startDev(t, "--nodes=1", "--shards=1")
	other := strings.Replace(two.url, "://", "://:my-token@", 1)
	_, stderr, code := kvorum(t, "", "cluster", "status", "--endpoint", one.url, "--endpoint", other)
	if code != exitFailed || !strings.Contains(stderr, "belongs to another cluster") ||
		strings.Contains(stderr, "my-token") {
		t.Errorf("exit code %d: %s", code, stderr)
	}
	if _, stderr, code := kvorum(t, "", "cluster", "status", "--endpoint", one.url, "--endpoint",
		one.url); code != exitOK {
		t.Errorf("endpoints of one cluster: exit code %d: %s", code, stderr)
	}
}

func TestHealthPrintsNoPassword(t *testing.T) {
	t.Parallel()
	for _, endpoint := range []string{"http://u:my-token@127.0.0.1:1", "my-token@127.0.0.1:1", "ftp://u:my-token@a"} {
		_, stderr, code := kvorum(t, "", "health", endpoint)
		if code == exitOK || strings.Contains(stderr, "my-token") {
			t.Errorf("exit code %d: %s", code, stderr)
		}
	}
}
