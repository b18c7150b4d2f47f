package main

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"maps"
	"path/filepath"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// leastLogBytes must be written before a snapshot is due, as in kvorum.
const leastLogBytes = 16 << 20

// mapState is a state machine that keeps values. Its log is cut only after they are in a file. As
// in kvorum, that is due when the log has grown by the size of the data.
type mapState struct {
	mu       sync.RWMutex
	values   map[string]string
	logBytes int // since the last snapshot was due
	due      chan struct{}
}

func newMapState() *mapState {
	return &mapState{values: map[string]string{}, due: make(chan struct{}, 1)}
}

func (s *mapState) startMember(folder string, peers []string, node int, leads bool) (*raft.Raft, error) {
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

func (s *mapState) Apply(entry *raft.Log) any {
	s.mu.Lock()
	defer s.mu.Unlock()
	pair := ""
	for rest := entry.Data; len(rest) > 0; rest = rest[4+len(pair):] {
		keyBytes, valueBytes := int(binary.BigEndian.Uint16(rest)), int(binary.BigEndian.Uint16(rest[2:]))
		pair = string(rest[4:][:keyBytes+valueBytes])
		s.values[pair[:keyBytes]] = pair[keyBytes:]
	}
	dataBytes := len(s.values) * len(pair) // all pairs of a scenario have the same size
	if s.logBytes += len(entry.Data); s.logBytes > max(dataBytes, leastLogBytes) && len(s.due) == 0 {
		s.logBytes = 0
		s.due <- struct{}{}
	}
	return nil
}

func (s *mapState) get(key string) (value string, found bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	value, found = s.values[key]
	return value, found
}

// Snapshot needs no lock: Raft does not call Apply at the same time.
func (s *mapState) Snapshot() (raft.FSMSnapshot, error) {
	return mapSnapshot(maps.Clone(s.values)), nil
}

// Restore ends the scenario: it would measure a follower that is left behind.
func (s *mapState) Restore(io.ReadCloser) error {
	exitOn(errors.New("this follower is so far behind that it needs a snapshot"))
	return nil
}

type mapSnapshot map[string]string

func (s mapSnapshot) Persist(to raft.SnapshotSink) error {
	out := bufio.NewWriterSize(to, 64<<10)
	for key, value := range s {
		_, _ = out.Write(appendPair(out.AvailableBuffer(), []byte(key), []byte(value))) // Flush reports errors
	}
	return errors.Join(out.Flush(), to.Close())
}

func (mapSnapshot) Release() {}
