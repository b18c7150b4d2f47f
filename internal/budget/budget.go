// Package budget limits the memory that clients can make a server hold: request bodies, unread
// replies, headers and connections. A process has one Budget, and all code that keeps memory on
// behalf of a client charges it there.
package budget

import "sync/atomic"

// Budget is a number of bytes that many holders share. It never blocks: what does not fit is
// refused.
//
// A holder may have at most as many bytes as are still free. So one greedy holder leaves half of
// the budget free, and two leave a third. This is the dynamic threshold of Choudhury and Hahne,
// "Dynamic queue length thresholds for shared-memory packet switches" (1998). In addition, a
// quarter of the budget is reserved for small holders, which have at most 1/4096 of it each, so
// that a small request finds space no matter how many large requests there are.
type Budget struct {
	limit int64
	used  atomic.Int64
}

const (
	reservedDivisor = 4    // 1/reservedDivisor of the budget is reserved for small holders
	smallDivisor    = 4096 // a holder is small if it has at most 1/smallDivisor of the budget
)

// New returns a budget of the given size.
func New(bytes int64) *Budget { return &Budget{limit: bytes} }

// Limit is the size of the budget in bytes.
func (b *Budget) Limit() int64 { return b.limit }

// Largest is how many bytes a single holder can have when there is no other.
func (b *Budget) Largest() int64 {
	return max((b.limit-b.limit/reservedDivisor)/2, b.limit/smallDivisor)
}

// Used is how many bytes all holders have together.
func (b *Budget) Used() int64 { return b.used.Load() }

// Holder returns a new Holder for one request or connection. The caller must Close it.
func (b *Budget) Holder() *Holder { return &Holder{budget: b} }

// Holder tracks the bytes that one request or connection has taken from a Budget. Only one
// goroutine at a time may use it.
type Holder struct {
	budget *Budget
	held   int64
}

// Take counts n more bytes. It returns false, and counts nothing, when they do not fit.
func (h *Holder) Take(n int64) bool {
	b := h.budget
	free := b.limit - (b.used.Add(n) - n)
	if h.held+n > b.limit/smallDivisor {
		free -= b.limit / reservedDivisor
	}
	if h.held+n > free {
		b.used.Add(-n)
		return false
	}
	h.held += n
	return true
}

// Give returns n bytes to the budget, but no more than the holder has.
func (h *Holder) Give(n int64) {
	n = min(n, h.held)
	h.held -= n
	h.budget.used.Add(-n)
}

// Budget returns the budget from which the holder takes its bytes.
func (h *Holder) Budget() *Budget { return h.budget }

// Held is how many bytes this holder has.
func (h *Holder) Held() int64 { return h.held }

// Close gives back all that the holder has. It may be called again.
func (h *Holder) Close() { h.Give(h.held) }
