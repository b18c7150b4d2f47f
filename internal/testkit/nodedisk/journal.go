package nodedisk

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
)

// JournalName is the file with the newest entries of all replicas, in the data directory of a node.
// Its format is in replica/internal/journal/README.md.
const JournalName = "journal"

// Sizes in bytes, with checksums.
const (
	blockBytes  = 4096
	ringOffset  = 2 * blockBytes
	headerBytes = 32
	markBytes   = 20
	frameHead   = 36
	recordHead  = 28
	entryHead   = 25
)

// Journal is the decoded journal of a node. It refers to the bytes of the file.
type Journal struct {
	Torn bool // an incomplete frame follows the last one

	id, mark uint64
	ring     []byte
	frames   []frame // from the tail on
}

type frame struct {
	position, end, tail uint64
	records             []byte
}

func u64(b []byte) uint64 { return binary.BigEndian.Uint64(b) }
func u32(b []byte) uint64 { return uint64(binary.BigEndian.Uint32(b)) }
func crc(b []byte) uint64 { return uint64(crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli))) }

func endsWithChecksum(b []byte) bool { return crc(b[:len(b)-4]) == u32(b[len(b)-4:]) }

// ReadJournal decodes a journal file. It returns an error for a file that the node must refuse.
func ReadJournal(file []byte) (*Journal, error) {
	if len(file) <= ringOffset || string(file[:12]) != "kvjournl\x00\x00\x00\x01" ||
		!endsWithChecksum(file[:headerBytes]) {
		return nil, errors.New("no valid header")
	}
	j := &Journal{id: u64(file[12:]), ring: file[ringOffset:]}
	if size := u64(file[20:]); size != j.size() || size%blockBytes != 0 {
		return nil, fmt.Errorf("the ring has %d bytes of %d", j.size(), size)
	}
	if mark := file[blockBytes:][:markBytes]; u64(mark) == j.id && endsWithChecksum(mark) {
		j.mark = u64(mark[8:])
	}
	last, err := j.lastFrame()
	if err != nil {
		return nil, err
	}
	if last.end < j.mark {
		return nil, fmt.Errorf("the frames end at %d, and the mark is %d", last.end, j.mark)
	}
	for at := min(last.tail, last.position); at < last.end; {
		f, intact := j.frameAt(at)
		if !intact {
			return nil, fmt.Errorf("the frame at %d is damaged; those from %d to %d are needed",
				at, last.tail, last.end)
		}
		j.frames, at = append(j.frames, f), f.end
	}
	return j, nil
}

func (j *Journal) size() uint64 { return uint64(len(j.ring)) }

func (j *Journal) isFrameHead(b []byte) bool {
	return u64(b) == j.id && endsWithChecksum(b[:frameHead])
}

func (j *Journal) lastFrame() (frame, error) {
	var positions []uint64
	for block := range slices.Chunk(j.ring, blockBytes) {
		if j.isFrameHead(block) {
			positions = append(positions, u64(block[8:]))
		}
	}
	slices.Sort(positions)
	n := len(positions)
	if n > 0 {
		if f, intact := j.frameAt(positions[n-1]); intact {
			return f, nil
		}
	}
	if n > 1 {
		if f, intact := j.frameAt(positions[n-2]); intact && f.end == positions[n-1] {
			j.Torn = true
			return f, nil
		}
	}
	return frame{}, errors.New("neither of the last two frames is intact")
}

func (j *Journal) frameAt(position uint64) (f frame, intact bool) {
	b := j.ring[position%j.size():]
	if position%blockBytes != 0 || !j.isFrameHead(b) || u64(b[8:]) != position || frameHead+u32(b[24:]) > j.size() {
		return f, false
	}
	size := frameHead + u32(b[24:])
	if have := uint64(len(b)); size > have {
		b = slices.Concat(b, j.ring[:size-have])
	}
	f = frame{position, position + (size+blockBytes-1)/blockBytes*blockBytes, u64(b[16:]), b[frameHead:size]}
	return f, crc(f.records) == u32(b[28:])
}

// HasWrapped reports whether space of the ring was used again.
func (j *Journal) HasWrapped() bool { return j.frames[len(j.frames)-1].end > j.size() }

// LooksTorn reports whether damage at this offset of the file would look like a torn write: it is
// in the last frame, which the mark does not cover.
func (j *Journal) LooksTorn(offset int64) bool {
	last := j.frames[len(j.frames)-1]
	inFrame := (uint64(offset) - ringOffset + j.size() - last.position%j.size()) % j.size()
	return j.mark < last.end && offset >= ringOffset && inFrame < last.end-last.position
}

// record is a change of one replica's log. Its entries still have their checksums in Extensions.
type record struct {
	stream, first, last uint64
	entries             []Entry
}

func readRecord(b []byte) (r record, rest []byte, err error) {
	if len(b) < recordHead {
		return r, nil, errors.New("a record is cut")
	}
	r, rest = record{stream: u64(b), first: u64(b[8:]), last: u64(b[16:])}, b[recordHead:]
	for left := u32(b[24:]); left > 0; left-- {
		if len(rest) < entryHead || entryHead+u32(rest[17:])+u32(rest[21:]) > uint64(len(rest)) {
			return r, nil, errors.New("an entry is cut")
		}
		dataEnd := entryHead + u32(rest[17:])
		end := dataEnd + u32(rest[21:])
		r.entries = append(r.entries, Entry{
			r.last + 1 - left, u64(rest), rest[8], rest[entryHead:dataEnd], rest[dataEnd:end],
		})
		rest = rest[end:]
	}
	return r, rest, nil
}

// merged returns all records of a stream as one, or nil if there is none.
func (j *Journal) merged(stream uint64) (all *record, err error) {
	for _, f := range j.frames {
		for rest := f.records; len(rest) > 0; {
			var r record
			if r, rest, err = readRecord(rest); err != nil {
				return nil, err
			}
			if r.stream != stream {
				continue
			}
			if all != nil {
				r.entries = append(between(all.entries, r.first, r.last-uint64(len(r.entries))), r.entries...)
			}
			all = &r
		}
	}
	return all, nil
}

// applyJournal applies the replica's records in the journal on top of the entries that were read
// from raft.db.
func (m *Image) applyJournal(file []byte) error {
	j, err := ReadJournal(file)
	if err != nil {
		return err
	}
	if j.id != m.Identity.Journal {
		return fmt.Errorf("its id is %d, and identity.json names %d", j.id, m.Identity.Journal)
	}
	r, err := j.merged(m.Identity.Stream)
	if r == nil {
		return err
	}
	older, next := m.Entries, r.first
	m.Entries = nil
	for _, e := range r.entries {
		m.Entries, next = append(m.Entries, between(older, next, e.Index-1)...), e.Index+1
		m.addEntry(Entry{Index: e.Index, Term: e.Term, Type: e.Type, Data: bytes.Clone(e.Data)}, e.Index,
			bytes.Clone(e.Extensions))
	}
	m.Entries = append(m.Entries, between(older, next, r.last)...)
	if _, found := m.Entry(r.last); !found && r.last > 0 {
		m.problem("disk-hole", "the journal says that the log ends at entry %d, which is missing", r.last)
	}
	return nil
}
