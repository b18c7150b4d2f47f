package raftstore

import (
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memdir"
)

// withFileLimit runs f while no file of this process can grow beyond so many bytes.
func withFileLimit(t *testing.T, bytes uint64, f func()) {
	var before syscall.Rlimit
	must(t, syscall.Getrlimit(syscall.RLIMIT_FSIZE, &before))
	must(t, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Cur: bytes, Max: before.Max}))
	defer func() { must(t, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &before)) }()
	f()
}

func TestSnapshotThatDoesNotFitLeavesNothing(t *testing.T) {
	// It needs a process of its own: the limit would also hold for the files of go test.
	if os.Getenv("KVORUM_OWN_PROCESS") == "" {
		own := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		own.Env = append(os.Environ(), "KVORUM_OWN_PROCESS=1")
		if output, err := own.CombinedOutput(); err != nil {
			t.Errorf("%v: %s", err, output)
		}
		return
	}
	for name, limit := range map[string]uint64{"its description": 10, "its state": 10_000} {
		snapshots, err := openSnapshots(memdir.New(t), 2, nil, hclog.NewNullLogger())
		must(t, err)
		_, transport := raft.NewInmemTransport("a")
		withFileLimit(t, limit, func() {
			var sink raft.SnapshotSink
			if sink, err = snapshots.Create(1, 8, 3, raft.Configuration{}, 1, transport); err == nil {
				_, err = sink.Write(make([]byte, 20_000))
				_ = sink.Cancel()
			}
		})
		if left, _ := os.ReadDir(snapshots.directory); err == nil || len(left) > 0 {
			t.Errorf("no space for %s: the error is %v, and %v is left", name, err, left)
		}
	}
}
