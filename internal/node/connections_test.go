package node

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/httpserver"
)

func TestOpenFilesAreEnough(t *testing.T) {
	for _, test := range []struct {
		limit uint64
		nodes int
		fits  bool
	}{{0, 1, true}, {100, 1, false}, {128, 1, true}, {256, 10, false}, {1024, 10, true}} {
		err := checkOpenFiles(test.limit, test.nodes)
		if fits := err == nil; fits != test.fits {
			t.Errorf("%d files for %d nodes: %v", test.limit, test.nodes, err)
		}
		if err != nil && !strings.Contains(err.Error(), "ulimit -n") {
			t.Errorf("%v does not say what to do", err)
		}
	}
}

// TestConnectionLimitLeavesFilesAndMemory: clients' connections are bounded so that raft, the log
// and forwarded requests have files, and requests have memory.
func TestConnectionLimitLeavesFilesAndMemory(t *testing.T) {
	for _, test := range []struct {
		files  uint64
		nodes  int
		memory int64
		want   int
	}{
		{0, 1, 1 << 30, maxConnections},
		{1 << 20, 1, 1 << 30, maxConnections},
		{4096, 1, 1 << 30, 2016},
		{1024, 10, 1 << 30, 192},
		{4096, 1, 28 << 20, 28 << 19 / httpserver.ConnectionMemory},
		{128, 1, 1 << 30, minConnections},
		{4096, 1, 1 << 10, minConnections},
	} {
		if got := newConnectionLimiter(test.files, test.nodes, budget.New(test.memory), nil).Limit(); got != test.want {
			t.Errorf("%+v: %d places", test, got)
		}
	}
}
