package store

import "errors"

// ErrSnapshot is wrapped by the errors of Restore that concern the content: it is damaged or
// incomplete, or belongs to a newer program or another shard. Errors of the reader do not wrap it.
var ErrSnapshot = errors.New("snapshot cannot be restored")

// A snapshot starts with snapshotMagic; frames follow. A frame has a kind (1 byte), the length of
// the payload (4 bytes, big-endian), the payload, and the CRC-32C of these three (4 bytes,
// big-endian). The frames are, in this order:
//
//	header      once: version, position, stopwatch, identity, epoch, inherited, revisions,
//	            ownership, configuration, totals, sum of all digests, number of slots and of split
//	            snapshots that follow, hiddenUpTo, number of writers
//	table       once, at shard 0 only
//	writers     the rows of the writers, ascending by writer
//	slot        once for each slot in use, ascending: revision, numbers of rows, idempotency rows,
//	            locks and decisions, digest, removals
//	  rows        its rows in key order
//	  idempotency its idempotency rows in key order
//	  locks       those of its keys, in key order
//	  decisions   those of transactions, in the order of their ids
//	split       once for each split snapshot, ascending by new shard: index and term of the split
//	  header, slots...: the first state of the new shard
//	end         once: SHA-256 of all bytes before this frame
//
// A frame of rows ends with the first row that brings its payload to frameBytes or more. Fields are
// encoded as in entries. So each state has exactly one encoding (S4), and the reader refuses all
// others.
const (
	snapshotMagic   = "kvorum snapshot\n"
	snapshotVersion = 7
	frameBytes      = 64 << 10
	frameHead       = 5 // kind and length
)

const (
	frameHeader          = 'H'
	frameTable           = 'T'
	frameWriterRows      = 'W'
	frameSlot            = 'S'
	frameRows            = 'R'
	frameIdempotencyRows = 'O'
	frameLocks           = 'L'
	frameDecisions       = 'D'
	frameSplitSnapshot   = 'P'
	frameEnd             = 'E'
)
