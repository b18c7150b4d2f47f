// Package journal stores the newest Raft log entries of all replicas of a node in one file, which
// is used as a ring buffer. A single synchronous write stores the entries of all waiting replicas.
// Older entries are moved to each replica's Archive. README.md defines the terms, the rules J1 to
// J6, and the file format.
package journal

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	markAfterIdle = 100 * time.Millisecond
	markUnderLoad = time.Second
)

var errClosed = errors.New("the journal is closed")

// Journal is an open journal file. It is safe for concurrent use. It has no writer goroutine: one
// of the callers writes its own record together with all other waiting records.
type Journal struct {
	ring       ring
	openClosed OpenClosed
	damage     atomic.Pointer[error]

	mu      sync.Mutex // guards the following fields, and the streams
	changed sync.Cond  // signals that a write or a checkpoint has finished
	streams map[uint64]*stream
	queue   []*request
	started bool
	closed  bool
	writing bool // some goroutine currently has the role of the writer
	// urgent is the number of goroutines that wait in beginWriting. They go first, so that ordinary
	// writes cannot starve them.
	urgent int
	buffer []byte // used only by the current writer

	last      frame    // the newest durable frame
	head      uint64   // the position after that frame
	tail      uint64   // no record before this position is needed; the next frame makes this value durable
	positions []uint64 // the start positions of the frames from tail to head

	checkpointing bool
	checkpointErr error // the result of the last checkpoint

	marked    uint64
	markBy    time.Time // the latest time for writing the next mark; zero if no mark is scheduled
	markTimer *time.Timer
}

type request struct {
	record
	done bool
	err  error
}

// ID is the random id of the file. It is never 0.
func (j *Journal) ID() uint64 { return j.ring.id }

// End is the position after the last durable frame. It only grows.
func (j *Journal) End() uint64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.head
}

// Damage returns an error once an entry could not be read. The node must then stop.
func (j *Journal) Damage() error {
	if err := j.damage.Load(); err != nil {
		return *err
	}
	return nil
}

// write appends a record, and returns nil once it is durable. After an error the log is unchanged
// in this process, but the record may still take effect after a restart.
func (j *Journal) write(r record) error {
	own := &request{record: r}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.queue = append(j.queue, own)
	for !own.done {
		if j.writing || j.urgent > 0 { // only one frame is written at a time (rule J2)
			j.changed.Wait()
			continue
		}
		j.writing = true
		j.writeQueue()
		j.endWriting()
	}
	return own.err
}

// The following methods must be called with mu held. Those that wait or write release mu
// temporarily.

func (j *Journal) beginWriting() {
	j.urgent++
	for j.writing {
		j.changed.Wait()
	}
	j.urgent--
	j.writing = true
}

func (j *Journal) endWriting() {
	j.writing = false
	j.changed.Broadcast()
}

// writeQueue writes as many waiting records as fit into a frame.
func (j *Journal) writeQueue() {
	count, length := 0, uint64(0)
	for ; count < len(j.queue) && length+j.queue[count].size() <= j.ring.maxRecords(); count++ {
		length += j.queue[count].size()
	}
	err := errClosed
	if j.started && !j.closed {
		err = j.awaitSpace(wholeBlocks(frameHead + length))
	}
	if err == nil {
		err = j.writeFrame(j.queue[:count], length)
	}
	for _, r := range j.queue[:count] {
		r.done, r.err = true, err
	}
	j.queue = slices.Delete(j.queue, 0, count)
	if err == nil && j.head-j.tail > j.ring.size/4*3 {
		j.startCheckpoint()
	}
}

// awaitSpace waits until a frame of the given size fits into the ring. Freed space may be reused
// only after a durable frame has recorded the new tail (rule J4), so one extra block is always kept
// free for an empty frame that does this.
func (j *Journal) awaitSpace(size uint64) (err error) {
	for err == nil && j.head+size+block > j.last.tail+j.ring.size {
		if j.tail > j.last.tail {
			err = j.writeFrame(nil, 0)
			continue
		}
		j.startCheckpoint()
		err = j.awaitCheckpoint()
	}
	return err
}

func (j *Journal) writeFrame(requests []*request, length uint64) error {
	f := frame{id: j.ring.id, position: j.head, tail: j.tail, length: uint32(length)}
	j.mu.Unlock()
	b := j.blocks(f.end() - f.position)
	records := b[frameHead:frameHead]
	for _, r := range requests {
		records = r.appendTo(records)
	}
	clear(b[frameHead+length:])
	f.checksum = checksum(records)
	f.encode(b)
	err := j.ring.write(b, f.position)
	j.mu.Lock()
	if err != nil { // a frame takes effect only if it is durable (rule J1)
		return err
	}
	j.scheduleMark()
	return j.apply(f, records)
}

// blocks returns a block-aligned buffer for the writer. Small buffers are reused; large ones are
// rarely needed, and are not kept.
func (j *Journal) blocks(size uint64) []byte {
	if size > 1<<20 {
		return aligned(size)
	}
	if size > uint64(len(j.buffer)) {
		j.buffer = aligned(min(2*size, 1<<20))
	}
	return j.buffer[:size]
}

// apply updates the in-memory state of the logs with the records of a durable frame.
func (j *Journal) apply(f frame, records []byte) error {
	j.last, j.head, j.positions = f, f.end(), append(j.positions, f.position)
	return decodeRecords(records, f.position+frameHead, func(id uint64, log span, entries []location) {
		j.stream(id).apply(log, entries, f.end())
	})
}

func (j *Journal) scheduleMark() {
	now := time.Now()
	if j.markBy.IsZero() {
		j.markBy = now.Add(markUnderLoad)
	}
	if j.markTimer != nil {
		if wait := j.markBy.Sub(now); wait > 0 { // otherwise the timer is already due, and must not be postponed
			j.markTimer.Reset(min(markAfterIdle, wait))
		}
		return
	}
	j.markTimer = time.AfterFunc(markAfterIdle, func() {
		j.mu.Lock()
		defer j.mu.Unlock()
		j.beginWriting()
		defer j.endWriting()
		if j.markBy = (time.Time{}); !j.closed && j.writeMark() != nil {
			j.markTimer.Reset(markUnderLoad)
		}
	})
}

func (j *Journal) writeMark() error {
	if j.marked == j.head {
		return nil
	}
	b := j.blocks(block)
	clear(b)
	putChecksum(appendNumbers(b[:0], j.ring.id, j.head))
	j.mu.Unlock()
	_, err := j.ring.file.WriteAt(b, markOffset)
	j.mu.Lock()
	if err == nil {
		j.marked = j.head
	}
	return err
}

// Close closes the file. If moveAll is true, it first moves all entries to their archives. No entry
// is lost if Close fails.
func (j *Journal) Close(moveAll bool) (err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.beginWriting()
	defer j.endWriting()
	_ = j.awaitCheckpoint()
	if j.closed {
		return nil
	}
	j.closed = true
	if j.started && j.Damage() == nil {
		if moveAll {
			if err = j.checkpoint(j.head); err == nil {
				err = j.writeFrame(nil, 0)
			}
		}
		err = errors.Join(err, j.writeMark())
		j.markTimer.Stop()
	}
	return errors.Join(err, j.ring.file.Close())
}
