package journal

import (
	"bytes"
	"errors"
	"fmt"
	"io"
)

// Errors of Load, besides those of the File.
var (
	ErrDamaged = errors.New("is damaged")
	ErrVersion = errors.New("was written by another version of kvorum: start that version")
)

func damaged(format string, a ...any) error {
	return fmt.Errorf("%w (%s)", ErrDamaged, fmt.Sprintf(format, a...))
}

// Load reads and checks a journal. Nothing is written before Start.
func Load(file File, openClosed OpenClosed) (*Journal, error) {
	j := &Journal{ring: ring{file: file}, openClosed: openClosed, streams: map[uint64]*stream{}}
	j.changed.L = &j.mu
	err := j.loadHeader()
	if err == nil {
		err = j.loadFrames()
	}
	if errors.Is(err, io.EOF) {
		err = damaged("it is truncated")
	}
	if err != nil {
		return nil, err
	}
	return j, nil
}

func (j *Journal) loadHeader() error {
	b := make([]byte, ringOffset)
	if _, err := j.ring.file.ReadAt(b, 0); err != nil {
		return err
	}
	id, size := number(b[len(magic):], 0), number(b[len(magic):], 1)
	if hasChecksum(b, len(magic)+16) && !bytes.HasPrefix(b, []byte(magic)) {
		return ErrVersion
	}
	if !hasChecksum(b, len(magic)+16) || size < MinBytes || size > MaxBytes || size%block != 0 {
		return damaged("its header is corrupt")
	}
	j.ring.id, j.ring.size = id, size
	if mark := b[markOffset:]; hasChecksum(mark, 16) && number(mark, 0) == id {
		j.marked = number(mark, 1)
	}
	return nil
}

func (j *Journal) loadFrames() error {
	frames, err := j.ring.findFrames()
	if err != nil {
		return err
	}
	last, err := j.ring.lastFrame(frames)
	if err != nil {
		return err
	}
	if last.end() < j.marked {
		return damaged("it ends at position %d, but was written up to %d", last.end(), j.marked)
	}
	j.head, j.tail = last.tail, last.tail
	for s := (scanner{ring: j.ring, limit: last.end()}); j.head < last.end(); {
		f, found := frames[j.head]
		if !found {
			return damaged("the frame at position %d is missing", j.head)
		}
		records, err := s.records(f)
		if err != nil {
			return err
		}
		if err := j.apply(f, records); err != nil {
			return damaged("at position %d %v", f.position, err)
		}
	}
	return nil
}

// findFrames returns all valid frame headers in the ring, by position. A client cannot craft a
// value that looks like a frame header, because clients do not know the journal's random id.
func (r ring) findFrames() (map[uint64]frame, error) {
	frames, s := map[uint64]frame{}, scanner{ring: r, limit: r.size}
	for at := uint64(0); at < r.size; at += block {
		b, err := s.read(at, at+block)
		if err != nil {
			return nil, err
		}
		f, ok := decodeFrame(b)
		if ok && f.id == r.id && f.position%r.size == at && f.tail <= f.position && f.end()-f.tail <= r.size {
			frames[f.position] = f
		}
	}
	return frames, nil
}

// lastFrame returns the newest frame, or the one before it if that is torn.
func (r ring) lastFrame(frames map[uint64]frame) (newest frame, err error) {
	if len(frames) == 0 {
		return frame{}, damaged("it has no frame")
	}
	for _, f := range frames {
		if f.position >= newest.position {
			newest = f
		}
	}
	if _, err = (&scanner{ring: r}).records(newest); !errors.Is(err, ErrDamaged) {
		return newest, err
	}
	for _, f := range frames {
		if f.end() == newest.position {
			return f, nil
		}
	}
	return frame{}, err
}

func (s *scanner) records(f frame) ([]byte, error) {
	b, err := s.read(f.position+frameHead, f.position+frameHead+uint64(f.length))
	if err == nil && checksum(b) != f.checksum {
		err = damaged("the frame at position %d fails its checksum", f.position)
	}
	return b, err
}

// Start ensures that everything that Load has read is durable (rule J5). It must succeed before any
// Log is written, and before any entry is acknowledged. Further calls do nothing.
func (j *Journal) Start() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.started {
		return nil
	}
	if j.marked < j.head {
		if err := j.ring.rewrite(j.last); err != nil {
			return err
		}
	}
	// Erase the block after the last frame. It may hold a failed frame that reached the disk but is
	// not visible in the page cache. This must come after the rewrite above, because in a full ring
	// the block is free only once the last frame is durable (rule J4).
	if err := j.ring.write(aligned(block), j.head); err != nil {
		return err
	}
	j.started = true
	j.scheduleMark()
	return nil
}

func (r ring) rewrite(f frame) error {
	records, err := (&scanner{ring: r}).records(f)
	if err != nil {
		return err
	}
	b := aligned(f.end() - f.position)
	f.encode(b)
	copy(b[frameHead:], records)
	return r.write(b, f.position)
}
