package raftstore

import (
	"bytes"
	"errors"
	"runtime"
	"sync"

	"github.com/hashicorp/raft"
)

// Votes stores Raft's term and vote. It has two guards.
//
// G3, torn vote: raft stores a vote in two writes, first the term and then the candidate. After a
// crash between the two, the restarted node would give its vote in the new term to the previous
// candidate, without comparing logs (hashicorp/raft#661). Votes therefore keeps the term of the
// vote in memory until the candidate arrives. It then writes both, together with the node's current
// term, as one record with a checksum.
//
// G7, failed disk: Votes never returns a write error, because raft would panic. Instead it blocks
// the caller, raft's main loop, until the disk accepts the write. If the node closes first, Votes
// terminates the calling goroutine.
type Votes struct {
	raft.StableStore // raft-boltdb
	// retry runs write until it succeeds. It returns an error only when the node is closing.
	retry func(write func() error) error

	mu     sync.Mutex
	stored hardState // what the store holds
	// pendingTerm is the term of a vote whose candidate raft has not stored yet.
	pendingTerm uint64
	isPending   bool // pendingTerm is set
}

// openVotes reads the stored term and vote.
func openVotes(store raft.StableStore, retry func(write func() error) error) (*Votes, error) {
	h, err := readHardState(store)
	if err != nil {
		return nil, err
	}
	return &Votes{StableStore: store, retry: retry, stored: h}, nil
}

// ForgetBootstrap forgets the stored term if it is 1 and there is no vote. The caller has found an
// empty log, which means that a crash interrupted the first start, and raft must write its initial
// configuration again.
func (v *Votes) ForgetBootstrap() {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.stored.term == 1 && v.stored.candidate == nil {
		v.stored = hardState{}
	}
}

// write stores h, and returns when it is on disk. If the node closes first, write terminates the
// calling goroutine.
func (v *Votes) write(h hardState) {
	record := h.encode()
	if err := v.retry(func() error { return v.StableStore.Set(keyHardState, record) }); err != nil {
		runtime.Goexit()
	}
	v.stored = h
}

// Set implements raft.StableStore. Raft calls it with the candidate of a vote, after SetUint64 with
// the vote's term. When it returns nil, the vote is on disk; only then raft answers the candidate.
func (v *Votes) Set(key, value []byte) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if !bytes.Equal(key, keyVoteCandidate) {
		return errors.New("raft stores a key that this version does not know")
	}
	if !v.isPending {
		return errors.New("a vote's candidate came without its term")
	}
	v.write(hardState{term: v.stored.term, voteTerm: v.pendingTerm, candidate: bytes.Clone(value)})
	v.isPending = false
	return nil
}

// SetUint64 implements raft.StableStore. When it returns nil, the node's term is on disk. The term
// of a vote is only remembered until Set is called with the candidate.
func (v *Votes) SetUint64(key []byte, value uint64) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch {
	case bytes.Equal(key, keyTerm):
		v.write(hardState{term: value, voteTerm: v.stored.voteTerm, candidate: v.stored.candidate})
	case bytes.Equal(key, keyVoteTerm):
		v.pendingTerm, v.isPending = value, true
	default:
		return errors.New("raft stores a key that this version does not know")
	}
	return nil
}

// Get implements raft.StableStore.
func (v *Votes) Get(key []byte) ([]byte, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if !bytes.Equal(key, keyVoteCandidate) || v.stored.candidate == nil {
		return nil, errKeyNotFound
	}
	return bytes.Clone(v.stored.candidate), nil
}

// GetUint64 implements raft.StableStore.
func (v *Votes) GetUint64(key []byte) (uint64, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch {
	case bytes.Equal(key, keyTerm) && v.stored.term > 0:
		return v.stored.term, nil
	case bytes.Equal(key, keyVoteTerm) && v.stored.candidate != nil:
		return v.stored.voteTerm, nil
	}
	return 0, errKeyNotFound
}
