package highwater

import "sync/atomic"

// Mark is a high-water mark that begins at 0. It is safe for concurrent use.
type Mark struct{ value atomic.Uint64 }

// Load returns the greatest number so far.
func (m *Mark) Load() uint64 { return m.value.Load() }

// Raise sets the mark to n, unless it is greater already.
func (m *Mark) Raise(n uint64) {
	for {
		old := m.value.Load()
		if old >= n || m.value.CompareAndSwap(old, n) {
			return
		}
	}
}
