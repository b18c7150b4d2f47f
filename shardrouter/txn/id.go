package txn

import (
	"crypto/rand"
	"math"
	"time"

	"github.com/kvorum/kvorum/store"
)

// slowestRate is the rate, in bytes per second, at which the values of a transaction must at least
// be replicated, or else the transaction is considered abandoned. It is 1 Mbit/s.
const slowestRate = 128 << 10

// newID returns the id for an attempt at a transaction. Its first byte is the result of
// transferTimeOf in seconds, and the other bytes are random. The time is part of the id because a
// shard that repairs a lock knows nothing else about the size of the whole transaction.
func newID(whole *store.Transaction) (id store.TransactionID) {
	size := 0
	for _, comparison := range whole.Compare {
		size += len(comparison.Key) + len(comparison.Value)
	}
	for _, operations := range [][]store.Command{whole.Then, whole.Else} {
		for i := range operations {
			size += len(operations[i].Key) + len(operations[i].Value)
		}
	}
	id[0] = byte(min(size/slowestRate, math.MaxUint8))
	_, _ = rand.Read(id[1:]) // never fails
	return id
}

// transferTimeOf returns how long the values of a transaction may take to reach the replicas.
func transferTimeOf(id store.TransactionID) time.Duration { return time.Duration(id[0]) * time.Second }
