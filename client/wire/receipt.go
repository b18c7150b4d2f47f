package wire

import (
	"net/http"
	"strconv"
	"strings"
)

// Receipt says which replica executed an operation, and at which log index. A reply carries it in
// the headers Kvorum-Node to Kvorum-Consistency. It is zero if no replica executed the operation.
type Receipt struct {
	Node  string `json:"node"` // the name of the replica's node
	Shard Shard  `json:"shard"`
	Epoch uint64 `json:"epoch"` // the epoch of the slot table that the replica used
	Term  uint64 `json:"term"`
	// Index is the log index at which a write was applied, or at which a read was answered.
	Index       uint64      `json:"index"`
	Consistency Consistency `json:"consistency"` // Linearizable for a write
	AtLeader    bool        `json:"at_leader"`   // the replica led its shard; true for a write
}

// ConsistencyHeader returns the value of the header Kvorum-Consistency, such as "stale; follower".
func (r Receipt) ConsistencyHeader() string {
	switch { // the most frequent values are constants, which need no allocation
	case r.AtLeader && r.Consistency == Linearizable:
		return string(Linearizable) + "; leader"
	case r.Consistency == Linearizable:
		return string(Linearizable) + "; follower"
	case r.AtLeader:
		return string(r.Consistency) + "; leader"
	}
	return string(r.Consistency) + "; follower"
}

// ParseReceipt reads the receipt in the headers of a reply. A field whose header is missing or
// malformed is zero, because receipts are for information only.
func ParseReceipt(h http.Header) Receipt {
	consistency, role, _ := strings.Cut(h.Get(HeaderConsistency), "; ")
	return Receipt{
		Node:        h.Get(HeaderNode),
		Shard:       Shard(numberOrZero(h.Get(HeaderShard), 32)),
		Epoch:       numberOrZero(h.Get(HeaderEpoch), 64),
		Term:        numberOrZero(h.Get(HeaderTerm), 64),
		Index:       numberOrZero(h.Get(HeaderIndex), 64),
		Consistency: Consistency(consistency),
		AtLeader:    role == "leader",
	}
}

func numberOrZero(text string, bits int) uint64 {
	n, err := strconv.ParseUint(text, 10, bits)
	if err != nil {
		return 0
	}
	return n
}
