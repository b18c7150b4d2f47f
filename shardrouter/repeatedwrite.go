package shardrouter

import (
	"net/http"

	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/wire"
)

// A write under an idempotency key may be the repetition of one that was applied. Between nodes an
// outcome is about one attempt. For the client it is about all of them: see wire.Code.IsTemporary.

// problemFor is the body of the reply to a client's request that has failed.
func problemFor(req *http.Request, failed *wire.Error) *wire.Problem {
	if req.Method == http.MethodGet || req.Method == http.MethodHead || len(req.Header[wire.HeaderIdempotencyKey]) == 0 {
		return failed.Problem()
	}
	return forAllAttempts(*failed.Problem())
}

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
