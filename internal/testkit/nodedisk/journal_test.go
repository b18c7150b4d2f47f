package nodedisk

import (
	"encoding/binary"
	"fmt"
	"testing"
)

const testJournal, testStream, testBlocks uint64 = 7, 9, 4

func encode(fields ...any) (b []byte) {
	for _, f := range fields {
		b, _ = binary.Append(b, binary.BigEndian, f)
	}
	return b
}

func withChecksum(b []byte) []byte { return encode(b, uint32(crc(b))) }

// testRecord has one entry of each term. Two of them exceed a block.
func testRecord(stream, first, last uint64, terms ...uint64) []byte {
	b := encode(stream, first, last, uint32(len(terms)))
	for i, term := range terms {
		e := Entry{Index: last + 1 - uint64(len(terms)-i), Term: term, Data: make([]byte, blockBytes/2)}
		b = encode(b, term, e.Type, int64(0), uint32(len(e.Data)), uint32(4), e.Data, checksum(&e, nil))
	}
	return b
}

// journalFile has a frame for each record. The first begins in the last block of the ring.
func journalFile(marked bool, records ...[]byte) []byte {
	const size, tail = testBlocks * blockBytes, (testBlocks - 1) * blockBytes
	file, at := make([]byte, ringOffset+size), tail
	copy(file, withChecksum(encode([]byte("kvjournl"), uint32(1), testJournal, size)))
	for _, r := range records {
		b := append(withChecksum(encode(testJournal, at, tail, uint32(len(r)), uint32(crc(r)))), r...)
		for ; len(b) > 0; at += blockBytes {
			b = b[copy(file[ringOffset+at%size:][:blockBytes], b):]
		}
	}
	if marked {
		copy(file[blockBytes:], withChecksum(encode(testJournal, at)))
	}
	return file
}

func TestJournalIsLaidOverTheLogFile(t *testing.T) {
	files := good().files(t) // terms 1 2 2 3
	files[identityName] = []byte(`{"journal":"7","stream":"9"}`)
	fifth, sixth := testRecord(testStream, 1, 5, 3), testRecord(testStream, 1, 6, 3)
	damaged := func(file []byte, block uint64) []byte {
		file[ringOffset+block*blockBytes+frameHead] ^= 1
		return file
	}
	for name, c := range map[string]struct {
		journal []byte
		want    string // terms of the log, and problems
	}{
		"another stream":     {journalFile(true, testRecord(1, 0, 0)), "[1 2 2 3] []"},
		"emptied":            {journalFile(true, fifth, testRecord(testStream, 0, 0)), "[] []"},
		"replaced, wrapping": {journalFile(true, testRecord(testStream, 1, 3, 3, 3)), "[1 3 3] []"},
		"straight to the file": {
			journalFile(true, testRecord(testStream, 1, 2, 1), testRecord(testStream, 1, 1),
				testRecord(testStream, 1, 3)),
			"[1 2 2] []",
		},
		"end missing":        {journalFile(true, testRecord(testStream, 1, 5)), "[1 2 2 3] [disk-hole]"},
		"torn":               {damaged(journalFile(false, fifth, sixth), 0), "[1 2 2 3 3] []"},
		"damaged and marked": {damaged(journalFile(true, fifth, sixth), 0), "refused"},
		"damaged before":     {damaged(journalFile(false, fifth, sixth), 3), "refused"},
		"truncated":          {journalFile(true, fifth)[:3*blockBytes], "refused"},
		"gone":               {nil, "refused"},
	} {
		got := "refused"
		if m, err := Read(files, c.journal); err == nil {
			var terms []uint64
			for _, e := range m.Entries {
				terms = append(terms, e.Term)
			}
			got = fmt.Sprint(terms, oracles(m.Problems))
		}
		if got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestOnlyTheUnmarkedLastFrameLooksTorn(t *testing.T) {
	for _, marked := range []bool{false, true} {
		file := journalFile(marked, nil, nil)
		j, err := ReadJournal(file)
		must(t, err)
		for offset := range int64(len(file)) {
			if want := !marked && offset/blockBytes == 2; j.LooksTorn(offset) != want {
				t.Fatalf("marked %t, offset %d: want %t", marked, offset, want)
			}
		}
	}
}
