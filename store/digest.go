package store

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"hash"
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

// hasher computes fingerprints of requests without allocation. What it hashes is part of the
// format: the fingerprints are stored in idempotency rows, which replicas compare.
type hasher struct {
	sha  hash.Hash
	head []byte // all fields except the value
	out  []byte
}

func newHasher() *hasher { return &hasher{sha: sha256.New()} }

// Every hashed input begins with one of these bytes, which identifies the kind of input.
const (
	hashRow            = 'r'
	hashExpiringRow    = 'x'
	hashLock           = 'l'
	hashDecision       = 'd'
	hashIdempotencyRow = 'o'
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
// have the same kind, key, value, condition, revision, time to live, deadline, step and bounds.
func (h *hasher) fingerprint(c *Command) uint64 {
	kind := c.Kind
	if kind.isTransaction() {
		kind = CommandTransact // a retry of the same transaction may use different commands, for example after a split
	}
	b := append(h.head[:0], hashRequest, byte(kind), byte(c.Condition))
	b = binary.BigEndian.AppendUint64(b, uint64(c.Revision))
	b = appendBytes(b, c.Key)
	b = binary.BigEndian.AppendUint64(b, c.TTL)
	b = binary.BigEndian.AppendUint64(b, c.Deadline)
	b = binary.BigEndian.AppendUint64(b, uint64(c.Step))
	if c.Bounds != nil {
		b[2] |= flagBounded
		b = appendBounds(b, c.Bounds)
	}
	h.head = b
	return binary.BigEndian.Uint64(h.finish(c.Value))
}

// finish returns the hash of h.head followed by value. The result is valid until the next call.
func (h *hasher) finish(value []byte) []byte {
	h.sha.Reset()
	h.sha.Write(h.head)
	h.sha.Write(value)
	h.out = h.sha.Sum(h.out[:0])
	return h.out
}

func toSum(b []byte) sum {
	return sum{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])}
}
