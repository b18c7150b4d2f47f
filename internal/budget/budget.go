// Package budget bounds the memory that clients can make a server hold: request bodies, replies
// that nobody reads, headers and connections. There is one Budget for a process, and everybody who
// keeps something for a client counts it there.
package budget

import "sync/atomic"

// Budget is a number of bytes that many holders share. It never blocks: what does not fit is
// refused.
//
// A holder may have at most as much as is left for all others, so that one greedy holder leaves
// half free and two leave a third: the dynamic threshold of Choudhury and Hahne, "Dynamic queue
// length thresholds for shared-memory packet switches" (1998). A quarter of the budget is for small
// holders only, of at most 1/4096 each: a small request finds space beside any number of large
// ones.
type Budget struct {
	limit int64
	used  atomic.Int64
}

const (
	reservedShare = 4    // this part of the budget is for small holders
	smallShare    = 4096 // who has at most this part of the budget is small
)

// New makes a budget of so many bytes.
func New(bytes int64) *Budget { return &Budget{limit: bytes} }

// Limit is the size of the budget in bytes.
func (b *Budget) Limit() int64 { return b.limit }

// Largest is how many bytes a single holder can have when there is no other.
func (b *Budget) Largest() int64 { return max((b.limit-b.limit/reservedShare)/2, b.limit/smallShare) }

// Used is how many bytes all holders have together.
func (b *Budget) Used() int64 { return b.used.Load() }

// Holder starts a share of the budget for one request or connection. The caller must Close it.
func (b *Budget) Holder() *Holder { return &Holder{budget: b} }

// Holder is what one request or connection holds. One goroutine at a time may use it.
type Holder struct {
	budget *Budget
	held   int64
}

// Take counts n more bytes. It returns false, and counts nothing, when they do not fit.
func (h *Holder) Take(n int64) bool {
	b := h.budget
	free := b.limit - (b.used.Add(n) - n)
	if h.held+n > b.limit/smallShare {
		free -= b.limit / reservedShare
	}
	if h.held+n > free {
		b.used.Add(-n)
		return false
	}
	h.held += n
	return true
}

// Give takes n bytes back out, at most what the holder has.
func (h *Holder) Give(n int64) {
	n = min(n, h.held)
	h.held -= n
	h.budget.used.Add(-n)
}

// Budget is what the holder has its share of.
func (h *Holder) Budget() *Budget { return h.budget }

// Held is how many bytes this holder has.
func (h *Holder) Held() int64 { return h.held }

// Close gives back all that the holder has. It may be called again.
func (h *Holder) Close() { h.Give(h.held) }
