package controller

import (
	"io"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/kvorum/kvorum/wire"
)

// sentSnapshots are the snapshots that this replica is sending. Raft does not tell their progress.
type sentSnapshots struct {
	mu  sync.Mutex
	all []*sentSnapshot // oldest first
}

// sentSnapshot counts the bytes that the transport reads from a snapshot.
type sentSnapshot struct {
	content io.Reader
	to      string
	size    int64
	sent    atomic.Int64
}

// Read implements io.Reader.
func (s *sentSnapshot) Read(b []byte) (int, error) {
	n, err := s.content.Read(b)
	s.sent.Add(int64(n))
	return n, err
}

// track lists a snapshot for the replica to while send runs. send must read the reader it gets.
func (s *sentSnapshots) track(to string, size int64, content io.Reader, send func(io.Reader) error) error {
	one := &sentSnapshot{content: content, to: to, size: size}
	s.mu.Lock()
	s.all = append(s.all, one)
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.all = slices.DeleteFunc(s.all, func(other *sentSnapshot) bool { return other == one })
	}()
	return send(one)
}

func (s *sentSnapshots) progress() (all []wire.SnapshotTransfer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, one := range s.all {
		all = append(all, wire.SnapshotTransfer{To: one.to, SentBytes: one.sent.Load(), Bytes: one.size})
	}
	return all
}
