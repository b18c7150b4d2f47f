package journal

import (
	"cmp"
	"errors"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
)

// stream is what the journal knows of one log. Journal.mu guards the first fields.
type stream struct {
	id      uint64
	isKnown bool       // false: only the archive knows log and keep
	log     span       // its indexes
	keep    span       // what the archive may keep: log, and large entries that are being added
	entries []location // those in the ring, by index
	// end of the frame with the newest record; 0 if the archive alone is the log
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
	return slices.BinarySearchFunc(s.entries, index, func(l location, index uint64) int { return cmp.Compare(l.index, index) })
}

func (s *stream) apply(log span, added []location, frameEnd uint64) {
	from, _ := s.find(log.first)
	to, _ := s.find(log.last + 1 - uint64(len(added)))
	s.entries = append(s.entries[from:max(from, to)], added...)
	s.isKnown, s.log, s.keep, s.recordsEnd = true, log, log, frameEnd
}

// Log is the raft.LogStore of one replica. It has no gaps: entries that do not follow its end
// replace all others. A write that fails changes nothing, but may count after a restart. Writes
// must come one at a time; reads and Trim may come at any time.
type Log struct {
	journal *Journal
	stream  *stream
	older   raft.LogStore // the archive
}

// Open returns the log of a stream. No checkpoint uses the archive while open runs.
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

// Read returns the log of a stream, only for reading by one goroutine. As in raft-boltdb, its
// GetLog uses the memory of out.Data again: a start reads all entries, and garbage would delay it.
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

// Close moves all entries to the archive, which the caller may close afterwards. After an error
// they are still in the journal.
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

// locate returns the zero location for an entry that is not in the ring.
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

// get may leave out.Data in the buffer.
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
	if now, _ := l.locate(index); now != at { // its space may have been used again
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
	// Rule J6. The first record overwrites a failed one that may refer to entries in the archive.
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

// DeleteRange implements raft.LogStore, for the beginning or the end of the log. It does not wait
// for the archive: see Trim.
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

// Trim frees the space of deleted entries in the archive. Writes and checkpoints go on meanwhile.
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
