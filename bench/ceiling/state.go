package main

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"iter"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
)

// leastLogBytes must be written before a snapshot is due, as in kvorum.
const leastLogBytes = 16 << 20

// snapshotBytes is kvorum's default of --snapshot-bytes.
const snapshotBytes = 128 << 20

// rowOverhead is what kvorum adds for each key to the size of the data, in bytes.
const rowOverhead = 96

// pair is a key and its value in one allocation, as appendPair writes them.
type pair string

const pairHead = 4

func (p pair) key() string   { return string(p[pairHead:][:int(p[0])<<8|int(p[1])]) }
func (p pair) value() string { return string(p[pairHead+len(p.key()):]) }

func appendPair(to, key, value []byte) []byte {
	to = binary.BigEndian.AppendUint16(to, uint16(len(key)))
	to = binary.BigEndian.AppendUint16(to, uint16(len(value)))
	return append(append(to, key...), value...)
}

// table keeps pairs. Any goroutine may call get. Only one may call the others.
type table interface {
	// put stores pairs, and returns the number of keys afterwards.
	put(pairs iter.Seq[pair]) int
	get(key string) (p pair, found bool)
	// frozen gives the present pairs, whatever is stored later.
	frozen() iter.Seq[pair]
}

// state is a state machine that keeps values. Its log is cut only after they are in a file. As in
// kvorum, that is due when the log has grown by the size of the data, or by half of large data.
type state struct {
	table
	logBytes int // since the last snapshot was due
	due      chan struct{}
}

func newState(t table) *state { return &state{table: t, due: make(chan struct{}, 1)} }

func (s *state) startMember(folder string, peers []string, node int, leads bool) (*raft.Raft, error) {
	snapshots, err := raft.NewFileSnapshotStore(folder, 1, io.Discard)
	if err != nil {
		return nil, err
	}
	config := memberConfig(peers[node], leads)
	config.SnapshotInterval = time.Hour
	member, err := startMember(config, filepath.Join(folder, "log.db"), peers, s, snapshots)
	go func() {
		for range s.due {
			exitOn(member.Snapshot().Error())
		}
	}()
	return member, err
}

func (s *state) Apply(entry *raft.Log) any { return s.ApplyBatch([]*raft.Log{entry})[0] }

// ApplyBatch stores entries that were committed together in one step, as kvorum does.
func (s *state) ApplyBatch(entries []*raft.Log) []any {
	size := 0 // all pairs of a scenario have the same
	keys := s.put(func(store func(pair) bool) {
		for _, entry := range entries {
			for rest := entry.Data; entry.Type == raft.LogCommand && len(rest) > 0; rest = rest[size:] {
				size = pairHead + int(binary.BigEndian.Uint16(rest)) + int(binary.BigEndian.Uint16(rest[2:]))
				s.logBytes += size
				store(pair(rest[:size]))
			}
		}
	})
	data := max(keys*(size-pairHead+rowOverhead), leastLogBytes)
	if s.logBytes > min(data, max(snapshotBytes, data/2)) && len(s.due) == 0 {
		s.logBytes = 0
		s.due <- struct{}{}
	}
	return make([]any, len(entries))
}

func (s *state) Snapshot() (raft.FSMSnapshot, error) { return snapshot(s.frozen()), nil }

// Restore ends the scenario: it would measure a follower that is left behind.
func (s *state) Restore(io.ReadCloser) error {
	exitOn(errors.New("this follower is so far behind that it needs a snapshot"))
	return nil
}

type snapshot iter.Seq[pair]

func (s snapshot) Persist(to raft.SnapshotSink) error {
	out := bufio.NewWriterSize(to, 64<<10)
	for p := range s {
		_, _ = out.WriteString(string(p)) // Flush reports errors
	}
	return errors.Join(out.Flush(), to.Close())
}

func (snapshot) Release() {}
