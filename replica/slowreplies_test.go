package replica

import (
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// rowsOfMachine is a state machine with rows of size bytes, and a way to put one.
func rowsOfMachine(t *testing.T, rows, size int) (m *store.StateMachine, put func(key string)) {
	t.Helper()
	m = store.New()
	index := uint64(0)
	apply := func(c store.Command) {
		t.Helper()
		index++
		if _, err := m.Apply(index, 1, store.AppendEntry(nil, store.Entry{Commands: []store.Command{c}})); err != nil {
			t.Fatal(err)
		}
	}
	put = func(key string) {
		apply(store.Command{Kind: store.CommandPut, Key: []byte(key), Value: make([]byte, size)})
	}
	apply(store.Command{
		Kind:     store.CommandInit,
		Identity: &store.Identity{Cluster: "c", ShardCount: 1, SlotFunction: store.LastByte},
	})
	for i := range rows {
		put(fmt.Sprintf("%04d", i))
	}
	return m, put
}

func openRows(s *slowReplies, view *store.View) *viewRows {
	rows := &viewRows{left: 1000}
	rows.view.Store(view)
	rows.reply = s.beginListing(view, func() { rows.view.Store(nil) })
	return rows
}

// TestSlowListingEndsWhenMemoryIsShort: a listing to a slow client continues while there is memory
// for the old rows. Then it ends with an error, and not with missing rows.
func TestSlowListingEndsWhenMemoryIsShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 10 << 10
		m, put := rowsOfMachine(t, 100, size)
		b := budget.New(1 << 20)
		s := newSlowReplies(b, m.View)
		slow := openRows(s, m.View())
		defer slow.Close()
		if _, more, err := slow.Next(); !more || err != nil {
			t.Fatal(more, err)
		}
		for i := range 20 {
			put(fmt.Sprintf("%04d", i))
		}
		s.check()
		if slow.view.Load() == nil || b.Used() < 20*size {
			t.Fatalf("20 rows were replaced: %d bytes are counted, view taken away: %v",
				b.Used(), slow.view.Load() == nil)
		}
		young := openRows(s, m.View())
		defer young.Close()
		for i := range 45 {
			put(fmt.Sprintf("%04d", i))
		}
		s.check()
		if slow.view.Load() != nil || young.view.Load() == nil {
			t.Fatalf("65 and 45 rows were replaced since: views taken away: old %v, young %v",
				slow.view.Load() == nil, young.view.Load() == nil)
		}
		count, err := 0, error(nil)
		for more := true; more; count++ {
			_, more, err = slow.Next()
		}
		if wire.AsError(err).Code != wire.CodeOverloaded || count > 10 {
			t.Errorf("the listing ended after %d more rows with %v", count, err)
		}
		slow.Close()
		young.Close()
		s.check()
		if b.Used() != 0 {
			t.Errorf("%d bytes are still counted", b.Used())
		}
	})
}

// TestSlowBatchLosesUnsentValuesWhenMemoryIsShort: writes keep their results, and gets that were
// not sent yet fail as not applied.
func TestSlowBatchLosesUnsentValuesWhenMemoryIsShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, put := rowsOfMachine(t, 100, 10<<10)
		r := &Replica{slow: newSlowReplies(budget.New(1<<20), m.View)}
		row, _ := m.View().Get([]byte("0000"))
		requests := []*kv.Request{
			{Operation: kv.Put},
			{Operation: kv.Get},
			{Operation: kv.Get},
			{Operation: kv.Increment},
		}
		get, sum := kv.Result{Reply: kv.Reply{Value: row.Value}}, kv.Result{Reply: kv.Reply{Value: []byte("1")}}
		results := newResults(requests, []kv.Result{{}, get, get, sum}, r.slow, m.View())
		defer results.Close()
		if _, err := results.Next(); err != nil {
			t.Error("the put:", err)
		}
		for i := range 100 {
			put(fmt.Sprintf("%04d", i))
		}
		r.slow.check()
		for range 2 {
			reply, err := results.Next()
			if err == nil || wire.AsError(err).Outcome() != wire.NotApplied || reply.Value != nil {
				t.Errorf("a get: %d bytes, %v", len(reply.Value), err)
			}
		}
		if reply, err := results.Next(); err != nil || string(reply.Value) != "1" {
			t.Errorf("the increment: %+v, %v", reply, err)
		}
	})
}

// TestSlowValueIsCounted: the value of a get whose client does not read is taken from the budget.
// If it does not fit the connection is closed.
func TestSlowValueIsCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, _ := rowsOfMachine(t, 1, 1)
		b := budget.New(1 << 20)
		s := newSlowReplies(b, m.View)
		var deadline time.Time
		fits := s.begin(&slowReply{w: deadlineNoter{at: &deadline}, size: 100 << 10})
		large := s.begin(&slowReply{w: deadlineNoter{at: &deadline}, size: 1 << 20})
		if s.check(); b.Used() != 0 && fits.checks < 2 {
			t.Errorf("%d bytes are counted for replies that may be prompt", b.Used())
		}
		s.check()
		if b.Used() != 100<<10 {
			t.Errorf("%d bytes are counted, want those of the value that fits", b.Used())
		}
		if deadline.IsZero() || time.Until(deadline) > 0 {
			t.Error("the connection of the other one is not cut")
		}
		large.end()
		fits.end()
		if b.Used() != 0 {
			t.Errorf("%d bytes are still counted", b.Used())
		}
		if !deadline.IsZero() {
			t.Error("the connection can't be used again")
		}
	})
}

// deadlineNoter is a ResponseWriter that has write deadlines, and nothing else.
type deadlineNoter struct {
	http.ResponseWriter
	at *time.Time
}

func (w deadlineNoter) SetWriteDeadline(at time.Time) error {
	*w.at = at
	return nil
}

// A view keeps one old value of a key, however often that key is overwritten.
func TestHotKeyDoesNotEndASlowListing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 10 << 10
		m, put := rowsOfMachine(t, 100, size)
		b := budget.New(1 << 20)
		s := newSlowReplies(b, m.View)
		slow := openRows(s, m.View())
		defer slow.Close()
		for range 10 {
			for range 20 {
				put("0000")
			}
			s.check()
		}
		if slow.view.Load() == nil || b.Used() < size || b.Used() >= 2*size {
			t.Errorf("%d bytes are counted; the view was taken away: %t", b.Used(), slow.view.Load() == nil)
		}
	})
}

// Each listing keeps another value of the same key. A value that they all keep counts once.
func TestOldValuesOfSeveralListingsAddUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 10 << 10
		m, put := rowsOfMachine(t, 2, size)
		b := budget.New(1 << 20)
		s := newSlowReplies(b, m.View)
		var listings []*viewRows
		for range 5 {
			listings = append(listings, openRows(s, m.View()))
			put("0000")
			s.check()
		}
		put("0001")
		for i, want := range []int64{6, 5, 4, 3, 2} {
			if s.check(); b.Used()/size != want {
				t.Errorf("%d listings: %d bytes are counted, want %d values", len(listings)-i, b.Used(), want)
			}
			listings[len(listings)-1-i].Close()
		}
		s.check()
	})
}
