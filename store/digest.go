package store

import (
	"encoding/binary"
	"encoding/hex"
	"math/bits"

	"github.com/zeebo/xxh3"
)

// Digest is the sum, modulo 2^128, of the XXH3-128 hashes of all rows. A sum is used because it
// does not depend on the order of writes, and because a removed row can be subtracted. Comparing
// digests detects replicas that differ because of a bug or damaged memory. Digests do not protect
// against deliberate collisions, but an attacker who can write such rows can write anything else,
// too. A cryptographic hash would make a put 20% slower.
type Digest [16]byte

// String returns the digest as 32 hexadecimal digits.
func (d Digest) String() string { return hex.EncodeToString(d[:]) }

// sum is a Digest as two numbers, for addition.
type sum struct{ high, low uint64 }

func (s sum) plus(o sum) sum {
	low, carry := bits.Add64(s.low, o.low, 0)
	high, _ := bits.Add64(s.high, o.high, carry)
	return sum{high, low}
}

func (s sum) minus(o sum) sum {
	low, borrow := bits.Sub64(s.low, o.low, 0)
	high, _ := bits.Sub64(s.high, o.high, borrow)
	return sum{high, low}
}

func (s sum) put(b []byte) {
	binary.BigEndian.PutUint64(b, s.high)
	binary.BigEndian.PutUint64(b[8:], s.low)
}

func (s sum) digest() (d Digest) {
	s.put(d[:])
	return d
}

// Every hashed input begins with one of these bytes, which identifies the kind of input.
const (
	hashRow            = 'r'
	hashExpiringRow    = 'x'
	hashLock           = 'l'
	hashDecision       = 'd'
	hashIdempotencyRow = 'o'
	hashWriterRow      = 'w'
	hashRequest        = 'q'
	hashSplitSnapshot  = 'p'
)

// rowSum hashes b. For a row, b is everything after the digest field.
func rowSum(b []byte) sum {
	s := xxh3.Hash128(b)
	return sum{s.Hi, s.Lo}
}

// idempotencyRowSum is the digest of an idempotency row.
func idempotencyRowSum(of Slot, o idempotencyRow) sum {
	var b [2 + idempotencyRowSize]byte
	b[0], b[1] = hashIdempotencyRow, byte(of)
	copy(b[2:], o)
	return rowSum(b[:])
}

// fingerprint returns a hash that identifies a request. Requests have the same fingerprint if they
// have the same kind, key, value, condition, revision, time to live, deadline, step, bounds and
// nonce. What it hashes is part of the format, because the rows that replicas compare contain
// fingerprints.
func fingerprint(c *Command) uint64 {
	kind := c.Kind
	if kind.isTransaction() {
		kind = CommandTransact // a retry of the same transaction may use different commands, for example after a split
	}
	var buffer [80]byte
	b := append(buffer[:0], hashRequest, byte(kind), byte(c.Condition))
	for _, n := range [...]uint64{
		uint64(c.Revision), c.TTL, c.Deadline, uint64(c.Step), uint64(c.WriteID.Nonce), xxh3.Hash(c.Key),
		xxh3.Hash(c.Value),
	} {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	if c.Bounds != nil {
		b = appendBounds(b, c.Bounds)
	}
	return xxh3.Hash(b)
}

func toSum(b []byte) sum {
	return sum{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])}
}
