package nodedisk

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"

	"github.com/hashicorp/go-msgpack/v2/codec"
	bolt "go.etcd.io/bbolt"
)

// Buckets and keys of raft-boltdb and of the node.
const (
	bucketLogs = "logs"
	bucketConf = "conf"
	// The value has 8 bytes for the term, 8 bytes for the vote's term, a CRC-32C of all other
	// fields, and then the candidate.
	keyHardState = "kvorum/hard-state"
	// hashicorp/raft itself stores the term and the vote under these keys. The vote takes two
	// records, so a crash between the two writes could leave only one of them. Only a node without
	// guard G3, which stores term and vote in one record, uses these keys.
	keyTerm          = "CurrentTerm"
	keyVoteTerm      = "LastVoteTerm"
	keyVoteCandidate = "LastVoteCand"
)

// readLog opens the file with bbolt.
func (m *Image) readLog(b []byte) (err error) {
	if err := checkPages(b); err != nil {
		return err
	}
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("bbolt panics: %v", p)
		}
	}()
	f, err := os.CreateTemp("", "kvorum-nodedisk-*")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	if _, err := f.Write(b); err != nil {
		return errors.Join(err, f.Close())
	}
	if err := f.Close(); err != nil {
		return err
	}
	db, err := bolt.Open(f.Name(), 0o600, &bolt.Options{ReadOnly: true})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	return db.View(m.readBuckets)
}

func (m *Image) readBuckets(tx *bolt.Tx) error {
	var first error
	for e := range tx.Check() { // read all errors, because the checker's goroutine would otherwise block
		if first == nil {
			first = e
		}
	}
	if first != nil {
		return fmt.Errorf("bbolt's check: %w", first)
	}
	if conf := tx.Bucket([]byte(bucketConf)); conf != nil {
		m.readConf(conf.Get)
	}
	logs := tx.Bucket([]byte(bucketLogs))
	if logs == nil {
		return nil
	}
	return logs.ForEach(m.readEntry)
}

func (m *Image) readConf(get func([]byte) []byte) {
	if v := get([]byte(keyHardState)); v != nil {
		m.readHardState(v)
		return
	}
	if v := get([]byte(keyTerm)); len(v) == 8 {
		m.Term = binary.BigEndian.Uint64(v)
	}
	if v := get([]byte(keyVoteTerm)); len(v) == 8 {
		m.VoteTerm, m.Vote = binary.BigEndian.Uint64(v), string(get([]byte(keyVoteCandidate)))
	}
}

func (m *Image) readHardState(v []byte) {
	if len(v) < 20 {
		m.problem("disk-checksum", "term and vote are %d bytes", len(v))
		return
	}
	table := crc32.MakeTable(crc32.Castagnoli)
	if crc32.Update(crc32.Checksum(v[:16], table), table, v[20:]) != binary.BigEndian.Uint32(v[16:]) {
		m.problem("disk-checksum", "term and vote fail their checksum")
	}
	m.Term, m.VoteTerm, m.Vote = binary.BigEndian.Uint64(v), binary.BigEndian.Uint64(v[8:]), string(v[20:])
}

// readEntry reads one key of the log. An entry that can't be read is reported as a problem, and is
// in the image without content.
func (m *Image) readEntry(key, value []byte) error {
	if len(key) != 8 {
		return fmt.Errorf("a log key of %d bytes", len(key))
	}
	index := binary.BigEndian.Uint64(key)
	stored := struct {
		Index, Term      uint64
		Type             uint8
		Data, Extensions []byte
		AppendedAt       []byte
	}{}
	var h codec.MsgpackHandle
	h.TimeNotBuiltin = true
	if err := codec.NewDecoderBytes(value, &h).Decode(&stored); err != nil {
		m.problem("disk-checksum", "entry %d cannot be decoded: %v", index, err)
		m.Entries = append(m.Entries, Entry{Index: index})
		return nil
	}
	m.addEntry(Entry{Index: index, Term: stored.Term, Type: stored.Type, Data: stored.Data}, stored.Index,
		stored.Extensions)
	return nil
}

// addEntry adds e, after comparing it with the index and the checksum that were stored in it.
func (m *Image) addEntry(e Entry, storedIndex uint64, extensions []byte) {
	if storedIndex != e.Index {
		m.problem("disk-checksum", "under index %d stands entry %d", e.Index, storedIndex)
	}
	n := len(extensions) - 4
	if n < 0 || checksum(&e, extensions[:n]) != binary.BigEndian.Uint32(extensions[n:]) {
		m.problem("disk-checksum", "entry %d (term %d) fails its checksum", e.Index, e.Term)
	} else if n > 0 {
		e.Extensions = extensions[:n]
	}
	m.Entries = append(m.Entries, e)
}

// checksum returns the checksum that the node stores: CRC-32C over index, term, type, data and
// extensions.
func checksum(e *Entry, extensions []byte) uint32 {
	head := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, e.Index), e.Term)
	table := crc32.MakeTable(crc32.Castagnoli)
	sum := crc32.Update(0, table, append(head, e.Type))
	sum = crc32.Update(sum, table, e.Data)
	return crc32.Update(sum, table, extensions)
}
