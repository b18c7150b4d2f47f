// Package client talks to a kvorum cluster over its HTTP API.
//
// Every call ends with exactly one of three outcomes. A nil error means that a write was applied,
// or that a read was answered. The client reports a failure as an *Error, whose Outcome says
// whether the operation did not happen and never will (not-applied), or may have happened or may
// still happen (unknown). The client never reports one outcome as another. Once an attempt of a
// write was sent and not answered, the write ends as applied or unknown, even if later attempts are
// refused. The only exception is a refusal that the servers have recorded under the write's
// idempotency key, because that refusal covers all attempts.
//
// The client retries only what is safe to retry: reads, writes that were never sent, writes that a
// server provably refused (a 429 or 503 reply with the outcome not-applied), and any write that has
// an idempotency key.
//
// Concurrent calls are combined into one batch request, unless Config.DisableAutoBatch is set. Each
// call still has its own outcome.
package client
