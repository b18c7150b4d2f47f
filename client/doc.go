// Package client talks to a kvorum cluster over its HTTP API.
//
// Every call ends with exactly one of three outcomes. A nil error means that a write was applied,
// or that a read was answered. The client reports a failure as an *Error, whose Outcome says
// whether the operation did not happen and never will (not-applied), or may have happened or may
// still happen (unknown). The client never reports one outcome as another. Once an attempt of a
// write was sent and not answered, the write ends as applied or unknown, even if later attempts are
// refused. The only exception is a refusal that the servers have recorded under the write's
// id, because that refusal covers all attempts.
//
// The client retries reads and writes until Config.Timeout. Each write gets a write id, by which
// the servers recognize a repetition, so the write is executed at most once. After an unknown
// outcome, the application can repeat the write with Error.WriteID.
//
// Concurrent calls are combined into one batch request, unless Config.DisableAutoBatch is set. Each
// call still has its own outcome.
package client
