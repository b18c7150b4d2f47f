package httpio

import (
	"net/http/httptest"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/kv"
)

// deadlines records what a reply asks of its connection.
type deadlines struct {
	*httptest.ResponseRecorder
	set []time.Time
}

func (d *deadlines) SetWriteDeadline(at time.Time) error {
	d.set = append(d.set, at)
	return nil
}

// TestLargeValuesHaveDeadlines: each piece of a large value has a deadline, and the last one is
// removed. Small values need none.
func TestLargeValuesHaveDeadlines(t *testing.T) {
	for size, want := range map[int]int{
		0:                 0,
		100:               0,
		BufferedBytes:     0,
		BufferedBytes + 1: 2,
		streamBuffer:      2,
		streamBuffer + 1:  3,
		1 << 20:           17,
	} {
		w := &deadlines{ResponseRecorder: httptest.NewRecorder()}
		_ = WriteValue(w, &kv.Reply{Value: make([]byte, size)}, int64(size))
		if w.Body.Len() != size || len(w.set) != want {
			t.Errorf("%d of %d bytes, %d deadlines, want %d", w.Body.Len(), size, len(w.set), want)
			continue
		}
		for i, at := range w.set {
			if last := i == want-1; at.IsZero() != last || (!last && time.Until(at) < streamWriteTimeout/2) {
				t.Errorf("%d bytes: deadline %d of %d is %v", size, i+1, want, at)
			}
		}
	}
}
