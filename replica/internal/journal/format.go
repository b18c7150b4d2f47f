package journal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"time"

	"github.com/hashicorp/raft"
)

// Sizes and offsets in bytes. README.md has the format.
const (
	block      = 4096
	markOffset = block
	ringOffset = 2 * block
	frameHead  = 36
	recordHead = 28
	entryHead  = 25

	magic = "kvjournl\x00\x00\x00\x01" // the last four bytes are the format version
)

var errRecord = errors.New("a record is malformed")

func checksum(b []byte) uint32 { return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)) }

func wholeBlocks(n uint64) uint64 { return (n + block - 1) &^ (block - 1) }

func appendNumbers(b []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	return b
}

// number returns the i-th number that appendNumbers has put into b.
func number(b []byte, i int) uint64 { return binary.BigEndian.Uint64(b[8*i:]) }

// putChecksum stores the checksum of b in the four bytes after b, which b must have as capacity.
func putChecksum(b []byte) { binary.BigEndian.PutUint32(b[len(b):len(b)+4], checksum(b)) }

// hasChecksum reports whether the first n bytes are followed by their checksum.
func hasChecksum(b []byte, n int) bool { return checksum(b[:n]) == binary.BigEndian.Uint32(b[n:]) }

// frame is the header of a frame, which holds the records of one write to the ring.
type frame struct {
	id, position, tail uint64
	length, checksum   uint32 // of the records
}

func (f frame) end() uint64 { return f.position + wholeBlocks(frameHead+uint64(f.length)) }

// encode writes the header to the beginning of b.
func (f frame) encode(b []byte) {
	putChecksum(appendNumbers(b[:0], f.id, f.position, f.tail, uint64(f.length)<<32|uint64(f.checksum)))
}

func decodeFrame(b []byte) (f frame, ok bool) {
	f = frame{number(b, 0), number(b, 1), number(b, 2), uint32(number(b, 3) >> 32), uint32(number(b, 3))}
	return f, hasChecksum(b, frameHead-4)
}

// span is the first and the last index of a log; both are 0 if it is empty.
type span struct{ first, last uint64 }

func newSpan(first, last uint64) span {
	if first == 0 || first > last {
		return span{}
	}
	return span{first, last}
}

func (s span) has(index uint64) bool { return index > 0 && s.first <= index && index <= s.last }

// record is one change to a replica's log: the new first and last index of the log, and any new
// entries.
type record struct {
	stream uint64
	span
	entries []*raft.Log
}

func (r record) size() uint64 {
	size := recordHead
	for _, e := range r.entries {
		size += entryHead + len(e.Data) + len(e.Extensions)
	}
	return uint64(size)
}

func (r record) appendTo(b []byte) []byte {
	b = binary.BigEndian.AppendUint32(appendNumbers(b, r.stream, r.first, r.last), uint32(len(r.entries)))
	for _, e := range r.entries {
		var at int64
		if !e.AppendedAt.IsZero() {
			at = e.AppendedAt.UnixNano()
		}
		b = append(appendNumbers(b, e.Term), byte(e.Type))
		b = appendNumbers(b, uint64(at), uint64(len(e.Data))<<32|uint64(len(e.Extensions)))
		b = append(append(b, e.Data...), e.Extensions...)
	}
	return b
}

// location says where in the ring an entry is.
type location struct {
	index, position  uint64
	length, checksum uint32
}

func (l location) end() uint64 { return l.position + uint64(l.length) }

// decodeRecords calls each for every record in b. position is the position of b in the ring.
func decodeRecords(b []byte, position uint64, each func(stream uint64, log span, entries []location)) error {
	end := position + uint64(len(b))
	var entries []location
	for len(b) > 0 {
		if len(b) < recordHead {
			return errRecord
		}
		stream, log, count := number(b, 0), span{number(b, 1), number(b, 2)}, uint64(binary.BigEndian.Uint32(b[24:]))
		if log != newSpan(log.first, log.last) || (count > 0 && !log.has(log.last-count+1)) {
			return errRecord
		}
		for b, entries = b[recordHead:], entries[:0]; count > 0; count-- {
			if len(b) < entryHead {
				return errRecord
			}
			length := entryHead + uint64(binary.BigEndian.Uint32(b[17:])) + uint64(binary.BigEndian.Uint32(b[21:]))
			if length > uint64(len(b)) {
				return errRecord
			}
			entries = append(entries, location{
				log.last - count + 1, end - uint64(len(b)), uint32(length), checksum(b[:length]),
			})
			b = b[length:]
		}
		each(stream, log, entries)
	}
	return nil
}

// decode verifies and decodes the entry in b. out.Data points into b.
func (l location) decode(b []byte, out *raft.Log) error {
	if checksum(b) != l.checksum {
		return errors.New("an entry fails its checksum")
	}
	dataEnd := entryHead + binary.BigEndian.Uint32(b[17:])
	*out = raft.Log{Index: l.index, Term: number(b, 0), Type: raft.LogType(b[8]), Extensions: bytes.Clone(b[dataEnd:])}
	if dataEnd > entryHead {
		out.Data = b[entryHead:dataEnd:dataEnd]
	}
	if at := number(b[9:], 0); at != 0 {
		out.AppendedAt = time.Unix(0, int64(at))
	}
	return nil
}
