package sim

import (
	"os"
	"strconv"
	"strings"
	"testing"
)

// TestFailureBeyondRaftIsLabelled: the report says if a failure was caused by a fault that Raft
// does not tolerate.
func TestFailureBeyondRaftIsLabelled(t *testing.T) {
	failed := &Result{Verdict: Failed, Failures: []Failure{{Oracle: "digest"}, {Oracle: "digest"}, {Oracle: "replay"}}}
	if got := failed.Reason(); got != "failed: digest, replay" {
		t.Errorf("%q", got)
	}
	failed.Beyond = []string{"lying-sync"}
	if got := failed.Reason(); !strings.HasPrefix(got, "failed: digest, replay") || !strings.Contains(got, "Raft does not tolerate the faults lying-sync") {
		t.Errorf("%q", got)
	}
}

// TestPanicInHandlerIsAFailure: the simulator and jepsen-lite look for exactly the text that a node
// logs.
func TestPanicInHandlerIsAFailure(t *testing.T) {
	for _, file := range []string{"../internal/node/serverlog.go", "../jepsen-lite/internal/cluster/alarms.go"} {
		// importing the constants would add their dependencies to the module of sim/wasmtime
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(string(source), strconv.Quote(handlerPanicked)) {
			t.Errorf("%s does not say %q, for which the oracle waits", file, handlerPanicked)
		}
	}
}
