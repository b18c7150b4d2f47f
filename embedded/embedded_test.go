package embedded

import (
	"context"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/testkit/memdir"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func start(t *testing.T, config Config) *Node {
	t.Helper()
	n, err := Start(t.Context(), config)
	check(t, err)
	t.Cleanup(func() { check(t, n.Close()) })
	return n
}

func TestDataOutlivesTheNodeAndIsPrivateWithoutListen(t *testing.T) {
	data := filepath.Join(memdir.New(t), "new")
	first := start(t, Config{DataDir: data})
	_, err := first.Client().Put(t.Context(), "a", []byte("1"))
	check(t, err)
	check(t, first.Close())
	for listen, want := range map[string]int{"": http.StatusUnauthorized, freePort: http.StatusOK} {
		n := start(t, Config{DataDir: data, Listen: listen})
		if item, err := n.Client().Get(t.Context(), "a"); string(item.Value) != "1" {
			t.Errorf("Listen %q: the value is %q (%v)", listen, item.Value, err)
		}
		reply, err := http.Head(n.URL() + "/v1/kv/a")
		check(t, err)
		if reply.StatusCode != want {
			t.Errorf("Listen %q: another client gets %s", listen, reply.Status)
		}
		check(t, n.Close())
	}
}

func TestFailedStartSaysWhyAndLeavesNothing(t *testing.T) {
	damaged, temporary := memdir.New(t), memdir.New(t)
	check(t, start(t, Config{DataDir: damaged}).Close())
	check(t, os.RemoveAll(filepath.Join(damaged, "shard-1"))) // a node notices that after Open
	t.Setenv("TMPDIR", temporary)
	running := start(t, Config{})
	for want, config := range map[string]Config{
		"give a loopback address": {Listen: ":0"},
		"address already in use":  {Listen: running.node.APIAddress()},
		running.temporary:         {DataDir: running.temporary},
		"Config.Listen":           {Listen: running.node.APIAddress()},
		"Config.DataDir":          {DataDir: running.temporary},
		"is gone":                 {DataDir: damaged},
	} {
		if _, err := Start(t.Context(), config); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: got %v, want %q", config, err, want)
		}
	}
	check(t, running.Close())
	if left, err := os.ReadDir(temporary); len(left) > 0 || err != nil {
		t.Errorf("left behind: %v (%v)", left, err)
	}
}

func TestCallsAndWatchesEndAfterClose(t *testing.T) {
	n := start(t, Config{})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for _, err := range n.Client().Watch(ctx, client.WatchOptions{Key: "a"}) {
		if err == nil {
			check(t, n.Close())
		} else if !errors.Is(err, client.ErrClosed) {
			t.Errorf("watch: got %v", err)
		}
	}
	_, err := n.Client().Put(ctx, "a", nil)
	var e *client.Error
	if !errors.As(err, &e) || e.Attempts != 1 || !errors.Is(e, client.ErrClosed) ||
		!errors.Is(e, client.ErrNotApplied) {
		t.Errorf("put: got %v", err)
	}
}

func TestErrorsKeepPathsAndCommands(t *testing.T) {
	got := nodeError{errors.New("--data a--data: run 'kvorum inspect --data DIR'")}.Error()
	if want := "embedded kvorum: Config.DataDir a--data: run 'kvorum inspect --data DIR'"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
