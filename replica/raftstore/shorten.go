package raftstore

// bbolt reads the entries that it deletes, so thousands take up to a second. Writes would wait for
// that, and the disk would count as slow. So the beginning of the log is deleted in pieces.
const (
	leastPieceEntries = 64
	mostPieces        = 64 // each costs two syncs, and raft waits for all of them when it stops
)

// shorten deletes all pieces but the last of the entries low to high, if these are the beginning of
// the log. The end must be deleted at once: a crash must not leave a gap before it.
func (s *Log) shorten(low, high uint64) error {
	if _, isWAL := s.LogStore.(*walLog); isWAL || high >= s.end.Load() {
		return nil // a walLog deletes any number of entries in the same time
	}
	first, err := s.LogStore.FirstIndex()
	if err != nil || first == 0 || first < low || first > high {
		return err
	}
	s.shortening.Add(1)
	defer s.shortening.Add(-1)
	piece := max(leastPieceEntries, (high-first)/mostPieces+1)
	for next := first + piece; next < high; next += piece {
		if err := s.lockAndRemove(low, next); err != nil {
			return err
		}
	}
	return nil
}

// shortenBeforeGap leaves only one piece for dropBeforeGap to delete. A snapshot has replaced all
// entries, so the log may lose its beginning first.
func (s *Log) shortenBeforeGap(next uint64) error {
	end := s.end.Load()
	if end == 0 || next <= end+1 || !s.snapshotted(next-1) {
		return nil
	}
	s.cache.clear()
	return s.shorten(0, end-1)
}

// IsShortening reports whether old entries are being deleted. Options.OnDelete is called once more
// after that, unless the deletion fails.
func (s *Log) IsShortening() bool { return s.shortening.Load() > 0 }
