package nodedisk

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
)

// The log of a replica that was made with --log-store=wal; see replica/raftstore/WAL.md.
const (
	walListName     = "wal/segments"
	walMarkSpace    = 4096 // bytes before raft-wal's part of a segment
	walHeaderBytes  = 32
	frameHeadBytes  = 8 // type, 3 unused, length or checksum; frames begin at multiples of this
	frameEntry      = 1
	frameCommit     = 3 // ends a write, with the CRC-32C of it
	walEntryHeadEnd = 29
)

// readWAL reads the entries of the segments that the list names.
func (m *Image) readWAL(files map[string][]byte) error {
	if files[walListName] == nil && !m.Identity.Formed {
		return nil
	}
	var list struct {
		Segments []struct{ ID, Base, First, Last uint64 }
		Growing  bool
	}
	if err := json.NewDecoder(bytes.NewReader(files[walListName])).Decode(&list); err != nil {
		return &Corrupt{walListName, err.Error()}
	}
	for i, s := range list.Segments {
		name := fmt.Sprintf("wal/%020d-%016x.wal", s.Base, s.ID)
		file := files[name]
		if len(file) < 8 {
			return &Corrupt{name, "it is missing or has no mark"}
		}
		entries := committedFrames(file[min(walMarkSpace, len(file)):])
		found := s.Base + uint64(len(entries)) - 1
		if stored := max(s.Last, binary.BigEndian.Uint64(file)); found < stored {
			return &Corrupt{name, fmt.Sprintf("it ends at entry %d, and %d was stored", found, stored)}
		}
		if list.Growing && i == len(list.Segments)-1 {
			s.Last = found
		}
		for index := s.First; index <= s.Last; index++ {
			m.readWALEntry(index, entries[index-s.Base])
			m.First, m.Last = m.Entries[0].Index, index
		}
	}
	return nil
}

// committedFrames returns the entries of all writes before the first that is not complete.
func committedFrames(b []byte) (entries [][]byte) {
	table := crc32.MakeTable(crc32.Castagnoli)
	committed, writeBegin := 0, 0
	for at := walHeaderBytes; at+frameHeadBytes <= len(b); {
		number, body := binary.LittleEndian.Uint32(b[at+4:]), at+frameHeadBytes
		switch {
		case b[at] == frameEntry && int64(number) <= int64(len(b)-body):
			entries = append(entries, b[body:][:number])
			at = body + (int(number)+frameHeadBytes-1)/frameHeadBytes*frameHeadBytes
		case b[at] == frameCommit && number == crc32.Checksum(b[writeBegin:at], table):
			committed, writeBegin, at = len(entries), body, body
		default:
			return entries[:committed]
		}
	}
	return entries[:committed]
}

// readWALEntry decodes index, term and time (8 bytes each), type (1), length of the data (4), data
// and extensions.
func (m *Image) readWALEntry(index uint64, b []byte) {
	if len(b) < walEntryHeadEnd || int64(binary.BigEndian.Uint32(b[25:])) > int64(len(b)-walEntryHeadEnd) {
		m.problem("disk-checksum", "entry %d cannot be decoded", index)
		m.Entries = append(m.Entries, Entry{Index: index})
		return
	}
	length, rest := binary.BigEndian.Uint32(b[25:]), bytes.Clone(b[walEntryHeadEnd:])
	e := Entry{Index: index, Term: binary.BigEndian.Uint64(b[8:]), Type: b[24], Data: rest[:length]}
	m.addEntry(e, binary.BigEndian.Uint64(b), rest[length:])
}
