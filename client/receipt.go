package client

import (
	"net/http"
	"strconv"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// Receipt says which replica executed an operation, and at which log index. Node is "" when no
// replica did.
type Receipt struct {
	Node  string // id of the replica: for a write the leader
	Shard wire.Shard
	Epoch uint64 // of the slot table that the replica went by
	Term  uint64
	// write: the log index it was applied at; read: the applied index it was served at
	Index       uint64
	Consistency string // of reads, as served: "linearizable; follower", ...
}

func parseReceipt(h http.Header) Receipt {
	return Receipt{
		Node:        h.Get(wire.HeaderNode),
		Shard:       wire.Shard(parseNumber(h.Get(wire.HeaderShard), 32)),
		Epoch:       parseNumber(h.Get(wire.HeaderEpoch), 64),
		Term:        parseNumber(h.Get(wire.HeaderTerm), 64),
		Index:       parseNumber(h.Get(wire.HeaderIndex), 64),
		Consistency: h.Get(wire.HeaderConsistency),
	}
}

// parseNumber gives 0 for malformed numbers: receipts are for information only.
func parseNumber(s string, bits int) uint64 {
	n, err := strconv.ParseUint(s, 10, bits)
	if err != nil {
		return 0
	}
	return n
}

// parseExpiresAt reads the deadline of a key; the zero time: the header is missing or malformed.
func parseExpiresAt(h http.Header) (deadline time.Time) {
	if text := h.Get(wire.HeaderExpiresAt); text != "" {
		deadline, _ = wire.ParseDeadline(text)
	}
	return deadline
}

// parseExpiresIn reads how long a key still lives; 0: the header is missing.
func parseExpiresIn(h http.Header) time.Duration {
	ttl, err := time.ParseDuration(h.Get(wire.HeaderExpiresIn) + "s")
	if err != nil {
		return 0
	}
	return ttl
}

// parseETag reads the revision of an ETag such as "12". ok is false for anything else.
func parseETag(s string) (revision uint64, ok bool) {
	if len(s) < 3 || s[0] != '"' || s[len(s)-1] != '"' {
		return 0, false
	}
	n, err := strconv.ParseUint(s[1:len(s)-1], 10, 64)
	return n, err == nil
}

func formatETag(revision uint64) string { return `"` + strconv.FormatUint(revision, 10) + `"` }
