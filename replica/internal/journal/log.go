package journal

import (
	"cmp"
	"errors"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
)

// stream is the journal's state for the log of one replica. Journal.mu guards the fields up to
// recordsEnd.
type stream struct {
	id      uint64
	isKnown bool       // log and keep come from a record; if false, they must be taken from the archive
	log     span       // the first and last index of the log
	keep    span       // the indexes that trim leaves in the archive: log, plus large entries that are being added
	entries []location // the entries that are in the ring, sorted by index
	// recordsEnd is the end position of the frame with the stream's newest record. It is 0 if the
	// stream has no record, so that the archive alone defines the log.
	recordsEnd uint64

	archiving sync.Mutex // held while the archive is opened or written
	archive   Archive    // nil: the log is not open
}

// stream returns the stream with this id, or a new one. The caller holds mu.
func (j *Journal) stream(id uint64) *stream {
	if j.streams[id] == nil {
		j.streams[id] = &stream{id: id}
	}
	return j.streams[id]
}

func (s *stream) find(index uint64) (at int, found bool) {
	return slices.BinarySearchFunc(s.entries, index, func(l location, index uint64) int {
		return cmp.Compare(l.index, index)
	})
}

func (s *stream) apply(log span, added []location, frameEnd uint64) {
	from, _ := s.find(log.first)
	to, _ := s.find(log.last + 1 - uint64(len(added)))
	s.entries = append(s.entries[from:max(from, to)], added...)
	s.isKnown, s.log, s.keep, s.recordsEnd = true, log, log, frameEnd
}

// Log is the raft.LogStore of one replica. It never has gaps: storing entries that would leave a
// gap discards all earlier entries. A failed write changes nothing in this process, but may take
// effect after a restart. Writes must not be concurrent with each other; reads and Trim may be
// called at any time.
type Log struct {
	journal *Journal
	stream  *stream
	older   raft.LogStore // the archive
}

// Open returns the log of a stream. It calls open to get the stream's archive, and guarantees that
// no checkpoint uses the archive while open runs.
func (j *Journal) Open(id uint64, open func() (Archive, error)) (*Log, error) {
	j.mu.Lock()
	s := j.stream(id)
	j.mu.Unlock()
	s.archiving.Lock()
	defer s.archiving.Unlock()
	archive, err := open()
	if err != nil {
		return nil, err
	}
	log, err := j.newLog(id, archive)
	if err == nil {
		s.archive = archive
	}
	return log, err
}

// Read returns a read-only log of a stream, for use by a single goroutine. Like raft-boltdb, its
// GetLog reuses the memory of out.Data, because startup reads all entries and would be slowed down
// by garbage collection.
func (j *Journal) Read(id uint64, archive raft.LogStore) (raft.LogStore, error) {
	log, err := j.newLog(id, archive)
	return &reader{Log: log}, err
}

type reader struct {
	*Log
	buffer []byte
}

func (r *reader) GetLog(index uint64, out *raft.Log) error {
	data := out.Data[:0]
	err := r.get(index, out, &r.buffer)
	out.Data = append(data, out.Data...)
	return err
}

func (j *Journal) newLog(id uint64, archive raft.LogStore) (*Log, error) {
	archived, err := spanOf(archive)
	if err != nil {
		return nil, err
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	s := j.stream(id)
	if !s.isKnown {
		s.log, s.keep = archived, archived
	}
	return &Log{j, s, archive}, nil
}

// Close moves all entries of the log to the archive, which the caller may close afterwards. If
// Close fails, the entries remain in the journal.
func (l *Log) Close() error {
	l.journal.mu.Lock()
	end := l.stream.recordsEnd
	l.journal.mu.Unlock()
	err := l.journal.checkpointStream(l.stream, end)
	l.stream.archiving.Lock()
	defer l.stream.archiving.Unlock()
	l.stream.archive = nil
	return err
}

func (l *Log) span() span {
	l.journal.mu.Lock()
	defer l.journal.mu.Unlock()
	return l.stream.log
}

// FirstIndex implements raft.LogStore.
func (l *Log) FirstIndex() (uint64, error) { return l.span().first, nil }

// LastIndex implements raft.LogStore.
func (l *Log) LastIndex() (uint64, error) { return l.span().last, nil }

// locate returns the location of an entry in the ring, or the zero location if the entry is not in
// the ring. isInLog reports whether the log has the entry at all.
func (l *Log) locate(index uint64) (at location, isInLog bool) {
	l.journal.mu.Lock()
	defer l.journal.mu.Unlock()
	if i, found := l.stream.find(index); found {
		at = l.stream.entries[i]
	}
	return at, l.stream.log.has(index)
}

// GetLog implements raft.LogStore.
func (l *Log) GetLog(index uint64, out *raft.Log) error { return l.get(index, out, new([]byte)) }

// get reads an entry. Afterwards out.Data may point into buffer.
func (l *Log) get(index uint64, out *raft.Log, buffer *[]byte) error {
	at, isInLog := l.locate(index)
	if !isInLog {
		return raft.ErrLogNotFound
	}
	if at.length == 0 {
		return l.older.GetLog(index, out)
	}
	*buffer = slices.Grow(*buffer, int(at.length))
	b := (*buffer)[:at.length]
	err := l.journal.ring.read(b, at.position)
	// If the entry was moved or deleted during the read, its space may have been overwritten, so
	// read it again.
	if now, _ := l.locate(index); now != at {
		return l.get(index, out, buffer)
	}
	if err == nil {
		err = at.decode(b, out)
	}
	if err != nil {
		return l.journal.noteDamage(err)
	}
	return nil
}

// StoreLog implements raft.LogStore.
func (l *Log) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore. The log ends with these entries afterwards.
func (l *Log) StoreLogs(entries []*raft.Log) error {
	next := entries[0].Index
	for i, e := range entries {
		if e.Index == 0 || e.Index != next+uint64(i) {
			return errors.New("the indexes of log entries are not consecutive")
		}
	}
	var before span
	if now := l.span(); now.has(next - 1) {
		before = span{now.first, next - 1}
	}
	r := record{l.stream.id, span{cmp.Or(before.first, next), entries[len(entries)-1].Index}, entries}
	if r.size() <= l.journal.ring.maxRecords() {
		return l.journal.write(r)
	}
	// The entries are too large for a frame, so they go directly to the archive (rule J6). First
	// write a record without entries. It overwrites any failed record, which after a restart might
	// otherwise refer to the archive entries that are about to be replaced.
	if err := l.setSpan(before); err != nil {
		return err
	}
	if err := l.storeInArchive(r); err != nil {
		return err
	}
	return l.setSpan(r.span)
}

func (l *Log) setSpan(s span) error { return l.journal.write(record{stream: l.stream.id, span: s}) }

func (l *Log) storeInArchive(r record) error {
	s := l.stream
	s.archiving.Lock()
	defer s.archiving.Unlock()
	if s.archive == nil {
		return errClosed
	}
	if err := l.journal.trim(s, s.archive, func() {}); err != nil {
		return err
	}
	l.journal.mu.Lock()
	s.keep = r.span
	l.journal.mu.Unlock()
	return s.archive.StoreLogs(r.entries)
}

// DeleteRange implements raft.LogStore. The range must be at the beginning or the end of the log.
// It only writes a record to the journal; Trim deletes the entries from the archive later.
func (l *Log) DeleteRange(low, high uint64) error {
	switch now := l.span(); {
	case now.last == 0 || low > high || high < now.first || low > now.last:
		return nil
	case high >= now.last:
		return l.setSpan(newSpan(now.first, max(low, 1)-1))
	case low <= now.first:
		return l.setSpan(span{high + 1, now.last})
	}
	return errors.New("entries in the middle of a log cannot be deleted")
}

// Trim frees the space of deleted entries in the archive. Writes and checkpoints can continue while
// it runs.
func (l *Log) Trim() error {
	s := l.stream
	s.archiving.Lock()
	defer s.archiving.Unlock()
	if s.archive == nil {
		return errClosed
	}
	return l.journal.trim(s, s.archive, func() {
		s.archiving.Unlock()
		s.archiving.Lock()
	})
}
