package wire

import (
	"bytes"
	"errors"
	"testing"
)

// largestWrite notes the largest piece, and fails after some.
type largestWrite struct{ largest, left int }

func (l *largestWrite) Write(p []byte) (int, error) {
	l.largest = max(l.largest, len(p))
	if l.left--; l.left == 0 {
		return 0, errors.New("the client has gone away")
	}
	return len(p), nil
}

func TestWriteToNeedsLittleMemory(t *testing.T) {
	// six bytes each in JSON
	entry := Entry{Key: []byte("k"), Value: bytes.Repeat([]byte{1}, 1<<20)}
	sink := largestWrite{left: 1 << 30}
	if _, err := entry.WriteTo(&sink); err != nil || sink.largest > 6*valuePiece {
		t.Errorf("a piece of %d bytes, %v", sink.largest, err)
	}
	if _, err := entry.WriteTo(&largestWrite{left: 5}); err == nil {
		t.Error("a failed write is not told")
	}
}
