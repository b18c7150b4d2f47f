package model

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math/big"

	"github.com/zeebo/xxh3"

	"github.com/kvorum/kvorum/store"
)

// This is the only file of the model that knows the encodings of package store. No rule of the
// model depends on it.

// Digest returns the digest that a replica in this state must report, in hexadecimal. It is the
// sum, modulo 2^128, of the XXH3-128 hashes of all rows, requests, writers, locks, decisions and
// split snapshots.
func (s *Shard) Digest() string {
	var sum, term big.Int
	s.eachRecord(func(r record) {
		hash := xxh3.Hash128(r).Bytes()
		sum.Add(&sum, term.SetBytes(hash[:]))
	})
	return fmt.Sprintf("%x", sum.FillBytes(make([]byte, 32))[16:])
}

// Bytes returns the memory usage that a replica in this state must report, for its data and for its
// idempotency keys.
func (s *Shard) Bytes() (data, requests uint64) {
	const rowOverhead, expiryOverhead = 96, 80
	n := rowOverhead * (len(s.Rows) + len(s.Locks) + len(s.Decisions))
	for key, row := range s.Rows {
		n += len(key) + len(row.Value)
	}
	for key := range s.expiring {
		n += len(key) + expiryOverhead
	}
	for key, l := range s.Locks {
		n += len(key) + len(record{}.lock(l))
	}
	for _, d := range s.Decisions {
		n += len(d.ID) + len(record{}.decision(d))
	}
	return uint64(n), uint64(requestBytes * len(s.Requests))
}

func (s *Shard) eachRecord(visit func(record)) {
	for key, row := range s.Rows {
		r := record{'r'}.sized([]byte(key)).fixed(8, uint64(row.Revision), uint64(row.Created), row.Modified)
		if s.expiring[key] {
			r[0] = 'x'
			r = r.fixed(8, cmp.Or(row.Expires, 1<<62+row.Deadline))
		}
		visit(append(r, row.Value...))
	}
	for id, q := range s.Requests {
		visit(record{'o', byte(id.Slot)}.fixed(8, xxh3.HashString(id.Key)).request(q))
	}
	for writer, q := range s.Writers {
		visit(record{'w', 8}.fixed(8, writer).request(q).fixed(8, q.command.WriteID.Number).kept(q.kept))
	}
	for _, l := range s.Locks {
		visit(record{'l'}.sized(l.Key).fixed(8, 0, 0, l.Since).lock(l))
	}
	for _, d := range s.Decisions {
		visit(record{'d'}.sized(d.ID[:]).fixed(8, 0, 0, d.Since).decision(d))
	}
	for shard, p := range s.SplitSnapshots {
		visit(append(record{'p'}.fixed(8, uint64(shard), p.Index, p.Term, uint64(p.First.Epoch), p.First.Elapsed),
			p.Buckets...))
		p.First.eachRecord(visit)
	}
}

// record holds bytes to be hashed. Its methods append to it.
type record []byte

const hasTTL, hasDeadline, hasBounds = 1 << 2, 1 << 3, 1 << 4

// fixed appends each number in big-endian order, using size bytes.
func (r record) fixed(size int, numbers ...uint64) record {
	for _, n := range numbers {
		for i := size - 1; i >= 0; i-- {
			r = append(r, byte(n>>(8*i)))
		}
	}
	return r
}

func (r record) sized(b []byte) record { return append(binary.AppendUvarint(r, uint64(len(b))), b...) }

func (r record) keys(keys [][]byte) record {
	r = binary.AppendUvarint(r, uint64(len(keys)))
	for _, key := range keys {
		r = r.sized(key)
	}
	return r
}

func (r record) decision(d Decision) record { return append(r, byte(d.Decision)).keys(d.Keys) }

func (r record) lock(l Lock) record {
	return append(r, l.ID[:]...).sized(l.Primary).write(l.Writes[store.ExecuteThen]).write(l.Writes[store.ExecuteElse]).
		keys(l.allKeys)
}

func (r record) write(c *store.Command) record {
	if c == nil {
		return append(r, 0)
	}
	r = append(r, 1, byte(c.Kind), 0)
	flags := len(r) - 1
	if c.TTL > 0 {
		r[flags] |= hasTTL
		r = binary.AppendUvarint(r, c.TTL)
	}
	if c.Deadline > 0 {
		r[flags] |= hasDeadline
		r = binary.AppendUvarint(r, c.Deadline)
	}
	r = append(r.bounds(flags, c.Bounds), 0, 0).sized(c.Key) // an operation has no write id and no idempotency key
	switch c.Kind {
	case store.CommandPut:
		return r.sized(c.Value)
	case store.CommandIncrement:
		return binary.AppendVarint(r, c.Step)
	}
	return r
}

// bounds appends b, unless it is nil, and sets hasBounds in the byte r[flags].
func (r record) bounds(flags int, b *store.Bounds) record {
	if b == nil {
		return r
	}
	r[flags] |= hasBounds
	return binary.AppendVarint(binary.AppendVarint(r, b.Min), b.Max)
}

func (r record) request(q *Request) record {
	index, term := q.index, q.term
	if q.result.Code == store.Incremented {
		index, term = uint64(q.result.Number), 0
	}
	r = append(r.fixed(8, fingerprint(q.command)), byte(q.result.Code))
	return r.fixed(8, uint64(q.result.Revision), index).fixed(4, term, q.period, q.wallSeconds, uint64(q.account))
}

func (r record) kept(results []store.KeptResult) record {
	for _, k := range results {
		r = binary.AppendVarint(binary.AppendUvarint(append(r, byte(k.Code)), uint64(k.Revision)), k.Number)
	}
	return r
}

func fingerprint(c *store.Command) uint64 {
	r := record{'q', byte(requestKind(c)), byte(c.Condition)}.fixed(8, uint64(c.Revision), c.TTL, c.Deadline)
	r = r.fixed(8, uint64(c.Step), uint64(c.WriteID.Nonce), xxh3.Hash(c.Key), xxh3.Hash(c.Value))
	if b := c.Bounds; b != nil {
		r = binary.AppendVarint(binary.AppendVarint(r, b.Min), b.Max)
	}
	return xxh3.Hash(r)
}
