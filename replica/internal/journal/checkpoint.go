package journal

import (
	"bytes"
	"maps"
	"slices"
	"sort"

	"github.com/hashicorp/raft"
)

// Archive stores the older entries of one log, which have been moved out of the journal. Each write
// is atomic, and is durable if it returns nil.
type Archive interface {
	raft.LogStore
	// Settle resolves an earlier failed write: afterwards that write has either durably taken
	// effect, or never will.
	Settle() error
}

// OpenClosed opens the archive of a stream whose Log is not open, calls use with it, and returns
// the error of use. If the replica was removed, it returns nil without calling use.
type OpenClosed func(stream uint64, use func(Archive) error) error

// Entries are moved to the archive and deleted from it in pieces, because storing a vote has to
// wait for any write to the archive, and because a long write counts as a slow disk.
const (
	moveBytes       = 2 << 20
	minPieceEntries = 64
	maxPieces       = 64 // the maximum number of pieces per deletion; each piece costs two syncs
)

// startCheckpoint starts a checkpoint in the background, unless one is running. The checkpoint
// frees the oldest frames, so that at most five eighths of the ring remain in use. The caller holds
// mu.
func (j *Journal) startCheckpoint() {
	if j.checkpointing {
		return
	}
	j.checkpointing = true
	at, _ := slices.BinarySearch(j.positions, j.head-j.ring.size/8*5)
	tail := j.positions[at]
	go func() {
		j.mu.Lock()
		defer j.mu.Unlock()
		j.checkpointErr = j.checkpoint(tail)
		j.checkpointing = false
		j.changed.Broadcast()
	}()
}

func (j *Journal) awaitCheckpoint() error {
	for j.checkpointing {
		j.changed.Wait()
	}
	return j.checkpointErr
}

// checkpoint moves the entries before tail to their archives, and only then advances the journal's
// tail (rule J3). The caller holds mu, which is released during the work.
func (j *Journal) checkpoint(tail uint64) error {
	for _, id := range slices.Sorted(maps.Keys(j.streams)) {
		s := j.streams[id]
		if s.recordsEnd == 0 {
			continue
		}
		j.mu.Unlock()
		err := j.checkpointStream(s, tail)
		j.mu.Lock()
		if err != nil {
			return err
		}
	}
	at, _ := slices.BinarySearch(j.positions, tail)
	j.tail, j.positions = tail, slices.Delete(j.positions, 0, at)
	return nil
}

// checkpointStream updates the stream's archive so that the stream's records before tail are no
// longer needed.
func (j *Journal) checkpointStream(s *stream, tail uint64) (err error) {
	s.archiving.Lock()
	defer s.archiving.Unlock()
	isLater := func(i int) bool { return s.entries[i].position >= tail }
	j.mu.Lock()
	old := slices.Clone(s.entries[:sort.Search(len(s.entries), isLater)])
	recordsEnd := s.recordsEnd
	j.mu.Unlock()
	isLastRecord := 0 < recordsEnd && recordsEnd <= tail
	update := func(a Archive) error {
		if isLastRecord { // trim the archive, because from now on it alone defines where the log begins and ends
			if err := j.trim(s, a, func() {}); err != nil {
				return err
			}
		}
		return j.move(old, a)
	}
	if s.archive != nil {
		err = update(s.archive)
	} else if isLastRecord || len(old) > 0 {
		err = j.openClosed(s.id, update)
	}
	if err != nil {
		return err
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	s.entries = s.entries[sort.Search(len(s.entries), isLater):]
	if isLastRecord && s.recordsEnd == recordsEnd {
		s.entries, s.recordsEnd = nil, 0
	}
	return nil
}

// move copies entries from the ring to an archive.
func (j *Journal) move(entries []location, to Archive) error {
	if len(entries) == 0 {
		return nil
	}
	s := scanner{ring: j.ring, limit: entries[len(entries)-1].end()}
	for len(entries) > 0 {
		var batch []*raft.Log
		for size := uint32(0); len(entries) > 0 && size < moveBytes; entries = entries[1:] {
			at, entry := entries[0], new(raft.Log)
			b, err := s.read(at.position, at.end())
			if err == nil {
				err = at.decode(bytes.Clone(b), entry)
			}
			if err != nil {
				return j.noteDamage(err)
			}
			batch, size = append(batch, entry), size+at.length
		}
		if err := to.StoreLogs(batch); err != nil {
			return err
		}
	}
	return nil
}

func (j *Journal) noteDamage(err error) error {
	j.damage.CompareAndSwap(nil, &err)
	return err
}

// trim deletes from the archive the entries that are no longer in the log. It works in pieces, and
// calls between after each piece. The caller holds s.archiving; between may release that lock
// temporarily.
func (j *Journal) trim(s *stream, a Archive, between func()) error {
	for piece := uint64(minPieceEntries); ; between() {
		if err := a.Settle(); err != nil {
			return err
		}
		have, err := spanOf(a)
		if err != nil {
			return err
		}
		j.mu.Lock()
		keep := s.keep
		j.mu.Unlock()
		switch {
		case have.last == 0 || (keep.has(have.first) && keep.has(have.last)):
			return nil
		case keep.has(have.first):
			err = a.DeleteRange(keep.last+1, have.last)
		default:
			if have.first < keep.first {
				have.last = min(have.last, keep.first-1)
			}
			piece = max(piece, (have.last-have.first)/maxPieces+1)
			err = a.DeleteRange(have.first, min(have.first+piece-1, have.last))
		}
		if err != nil {
			return err
		}
	}
}

func spanOf(a raft.LogStore) (s span, err error) {
	if s.first, err = a.FirstIndex(); err == nil {
		s.last, err = a.LastIndex()
	}
	return s, err
}
