package controller

import (
	"fmt"
	"io"
	"sync/atomic"
)

// spareMessageBytes is what a message may have besides one full log entry. A transaction needs
// 4 MiB, and the sender may have other limits than this node.
const spareMessageBytes = 16 << 20

// messageLimit bounds the messages of one raft instance. Raft's decoder has no limit: a faulty
// member could use up all memory with one message. Snapshots are exempt, as they go to the disk.
type messageLimit struct {
	bytes         int64
	snapshotReads atomic.Uint64
}

// messageSize counts what a connection has received since it has sent something. Each message has
// a reply, so that is about one message.
type messageSize struct {
	bytes         atomic.Int64
	snapshotReads uint64 // of the limit, when the connection was last read
}

// check returns an error if a connection may receive no more. It is not known which connection
// carries a snapshot, so all begin to count again whenever a piece of one is read.
func (l *messageLimit) check(size *messageSize) error {
	if reads := l.snapshotReads.Load(); reads != size.snapshotReads {
		size.snapshotReads = reads
		size.bytes.Store(0)
	}
	if size.bytes.Load() > l.bytes {
		return fmt.Errorf("a message has more than %d bytes: its sender is faulty, or has a much higher --max-value-bytes or --batch-bytes", l.bytes)
	}
	return nil
}

// exempt returns a reader of a snapshot whose bytes do not count; nil for nil.
func (l *messageLimit) exempt(snapshot io.Reader) io.Reader {
	if snapshot == nil {
		return nil
	}
	return exemptReader{snapshot, l}
}

type exemptReader struct {
	io.Reader
	limit *messageLimit
}

// Read implements io.Reader.
func (r exemptReader) Read(b []byte) (int, error) {
	r.limit.snapshotReads.Add(1)
	return r.Reader.Read(b)
}
