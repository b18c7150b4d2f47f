package kv

import (
	"testing"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/store"
)

// TestEveryResultHasAReply: every result of the state machine has a status, and the right outcome.
func TestEveryResultHasAReply(t *testing.T) {
	for code := store.OK; code <= store.IdempotencyFull; code++ {
		if code == 8 { // no longer used
			continue
		}
		status, problem := statusOf(code)
		if code.Applied() != (problem == "") {
			t.Errorf("%s: status %d, problem %q", code, status, problem)
		}
		if problem != "" && wire.Codes[problem].Outcome != wire.NotApplied {
			t.Errorf("%s: problem %s is %+v", code, problem, wire.Codes[problem])
		}
	}
}
