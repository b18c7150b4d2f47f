package shardrouter

import (
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/wire"
)

// A write under an idempotency key may be the repetition of one that was applied. Between nodes an
// outcome is about one attempt. For the client it is about all of them: see wire.Code.IsTemporary.

// resultFor is a result of a batch as the client gets it.
func resultFor(req *kv.Request, result wire.BatchResult) wire.BatchResult {
	if result.Problem != nil && req.IdempotencyKey != "" && !req.Operation.Reads() {
		result.Problem = forAllAttempts(*result.Problem)
		result.Outcome = result.Problem.Outcome
	}
	return result
}

func forAllAttempts(p wire.Problem) *wire.Problem {
	if p.Code.IsTemporary() {
		p.Outcome = wire.Unknown
	}
	return &p
}
