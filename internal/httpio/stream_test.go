package httpio

import (
	"bufio"
	"bytes"
	"encoding/json"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
)

// largestPiece is a sink that notes the largest write.
type largestPiece int

func (l *largestPiece) Write(p []byte) (int, error) {
	*l = max(*l, largestPiece(len(p)))
	return len(p), nil
}

// TestStreamHoldsPieces: the JSON of a large value, which may be six times as long, is never in
// memory as a whole.
func TestStreamHoldsPieces(t *testing.T) {
	value := bytes.Repeat([]byte{1}, 1<<20)
	for name, line := range map[string]any{
		"listing": wire.Entry{Key: []byte("k"), Value: value},
		"batch":   wire.BatchResult{Outcome: wire.Applied, Value: value, HasValue: true},
	} {
		var largest largestPiece
		s := &Stream{Buffer: Buffer{Writer: bufio.NewWriterSize(&largest, streamBuffer)}}
		s.encoder = json.NewEncoder(s.Writer)
		if err := s.Line(line); err != nil || largest == 0 || largest > 2*streamBuffer {
			t.Errorf("%s: a piece of %d bytes, %v", name, largest, err)
		}
	}
}
