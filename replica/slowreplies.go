package replica

import (
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// slowReplies bounds the memory of old rows. Rows that were replaced or deleted stay in memory
// while a reply still needs them, which may take long if its client reads slowly. Fast replies
// share their rows with the store and are not counted.
//
// The replies in progress are checked every checkInterval. A listing reads from one view, and is
// charged for the rows of that view that the next newer view lacks. A batch also has values from
// later views, so all batches together are charged for everything that was replaced since the
// oldest of their views. The sum is charged to the budget. If it does not fit, the oldest replies
// lose their views and end with an error. The value of a single get is charged as a whole. If it
// does not fit, the connection is closed.
type slowReplies struct {
	current func() *store.View
	budget  *budget.Budget

	mu struct {
		sync.Mutex
		replies   []*slowReply   // replies in progress, oldest first; an element is nil if its reply has ended
		ended     int            // how many of replies are nil
		views     *budget.Holder // memory for the rows that only old views keep
		scheduled bool           // a timer for the next check is running
	}
}

const checkInterval = 100 * time.Millisecond

// slowReply is a reply in progress. Its fields, except for the field all, are guarded by all.mu.
type slowReply struct {
	all *slowReplies
	at  int // position in all.mu.replies, or -1 after the reply has ended

	// These fields are set for a listing or batch.
	view *store.View // the view that holds the reply's rows; nil once it was dropped
	drop func()      // makes the reply forget the view and its rows
	// oldRows measures the view of a listing, and is nil for a batch. Only check calls its method.
	oldRows *store.OldRows

	// These fields are set for a reply with a single value.
	w      kv.Connection  // nil for a listing or batch
	size   int64          // of the value, in bytes
	held   *budget.Holder // the budget charged for the value; nil until it is charged
	checks int            // how many checks have found it in progress
	cut    bool           // checkValue has set a write deadline in the past, for lack of memory
}

func newSlowReplies(b *budget.Budget, current func() *store.View) *slowReplies {
	s := &slowReplies{current: current, budget: b}
	s.mu.views = b.Holder()
	return s
}

// begin registers a reply. The caller must call end when the reply is finished.
func (s *slowReplies) begin(r *slowReply) *slowReply {
	s.mu.Lock()
	defer s.mu.Unlock()
	r.all, r.at = s, len(s.mu.replies)
	s.mu.replies = append(s.mu.replies, r)
	if !s.mu.scheduled {
		s.mu.scheduled = true
		time.AfterFunc(checkInterval, s.check)
	}
	return r
}

// beginListing registers a reply that reads only from this view. end must follow.
func (s *slowReplies) beginListing(view *store.View, drop func()) *slowReply {
	return s.begin(&slowReply{view: view, drop: drop, oldRows: store.NewOldRows(view)})
}

// trackValue registers the reply to a get, whose value of size bytes is sent to w.
func (s *slowReplies) trackValue(w kv.Connection, size int64) (sent func()) {
	return s.begin(&slowReply{w: w, size: size}).end
}

// end says that the reply no longer needs its rows. It may be called twice.
func (r *slowReply) end() {
	s := r.all
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.at < 0 {
		return
	}
	s.mu.replies[r.at] = nil
	s.mu.ended++
	r.at = -1
	if r.held != nil {
		r.held.Close()
	}
	if r.cut { // the reply may have been complete anyway, so clear the deadline for the connection's next request
		_ = r.w.SetWriteDeadline(time.Time{})
	}
}

// check runs every checkInterval while there are replies in progress.
func (s *slowReplies) check() {
	ofListings := s.measureListings()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.compact()
	now := s.current()          // called under mu, so it is newer than the views of all replies
	var listings, batches int64 // bytes that the newer replies keep
	for _, r := range slices.Backward(s.mu.replies) {
		if r.w != nil {
			r.checkValue()
		}
		if r.view == nil {
			continue
		}
		needForListings, needForBatches := listings+ofListings[r], batches
		if r.oldRows == nil {
			needForBatches = max(batches, int64(now.KeptBy(r.view)))
		}
		more := needForListings + needForBatches - s.mu.views.Held()
		if more > 0 && !s.mu.views.Take(more) {
			r.drop()
			r.view, r.oldRows = nil, nil
			continue
		}
		listings, batches = needForListings, needForBatches
	}
	s.mu.views.Give(s.mu.views.Held() - listings - batches)
	s.mu.scheduled = len(s.mu.replies) > 0
	if s.mu.scheduled {
		time.AfterFunc(checkInterval, s.check)
	}
}

// measureListings returns how many bytes each listing keeps in addition to the newer listings. It
// compares the views without mu, because that takes long if much was written.
func (s *slowReplies) measureListings() map[*slowReply]int64 {
	type listing struct {
		reply   *slowReply
		view    *store.View
		oldRows *store.OldRows
	}
	var listings []listing
	s.mu.Lock()
	for _, r := range s.mu.replies {
		if r != nil && r.oldRows != nil {
			listings = append(listings, listing{r, r.view, r.oldRows})
		}
	}
	s.mu.Unlock()
	bytes, newer := map[*slowReply]int64{}, s.current()
	for _, l := range slices.Backward(listings) {
		bytes[l.reply], newer = int64(l.oldRows.Bytes(newer)), l.view
	}
	return bytes
}

// compact removes the replies that have ended. The caller holds mu.
func (s *slowReplies) compact() {
	if s.mu.ended == 0 {
		return
	}
	left := s.mu.replies[:0]
	for _, r := range s.mu.replies {
		if r != nil {
			r.at = len(left)
			left = append(left, r)
		}
	}
	clear(s.mu.replies[len(left):])
	s.mu.replies, s.mu.ended = left, 0
}

// checkValue charges the value to the budget once two checks have found the reply in progress. If
// the value does not fit, checkValue aborts the connection by setting a write deadline in the past.
// If the handler overwrites that deadline at the same moment, the next check sets it again.
func (r *slowReply) checkValue() {
	r.checks++
	if r.checks < 2 || r.held != nil {
		return
	}
	held := r.all.budget.Holder()
	if held.Take(r.size) {
		r.held = held
		return
	}
	r.cut = true
	// Ignore the error, because not every ResponseWriter supports deadlines.
	_ = r.w.SetWriteDeadline(time.Unix(1, 0))
}

// errDropped returns the error for a listing or batch whose view was dropped to free memory.
func errDropped() error {
	return wire.Errorf(wire.CodeOverloaded, "so much was written since this reply began that this node has no memory "+
		"for the old values: send a new request for the rest")
}
