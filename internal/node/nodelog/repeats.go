package nodelog

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	// repeatWindow is the time over which messages of one kind are counted.
	repeatWindow = 10 * time.Second
	// repeatFirst is how many messages of one kind are written immediately. Of the remaining
	// messages in a window, only the last is written, together with their count.
	repeatFirst = 5
	// mostKinds limits the number of kinds that are tracked, to bound memory. Beyond this number,
	// messages are grouped only by their level and text.
	mostKinds = 1000
)

// repeats counts messages of the same kind. It has no goroutine while there are no messages.
type repeats struct {
	mu struct {
		sync.Mutex // guards the rest
		kinds      map[kind]*repeated
	}
}

func newRepeats() *repeats {
	r := &repeats{}
	r.mu.kinds = map[kind]*repeated{}
	return r
}

// kind is what two messages must have in common to be counted together.
type kind struct {
	level   slog.Level
	message string
	about   string // values of the attributes that kindOf selects
}

// repeated is the state of one kind of message in the current window.
type repeated struct {
	written   int  // number of messages that were written immediately
	more      int  // number of messages that were suppressed
	continues bool // messages were suppressed in this window, so the kind is kept for the next one
	last      slog.Record
	to        slog.Handler // the handler for last
}

// kindOf uses only attributes whose values the program chooses. Otherwise clients could create any
// number of kinds.
func kindOf(r slog.Record) kind {
	k := kind{level: r.Level, message: r.Message}
	r.Attrs(func(a slog.Attr) bool {
		switch a.Key {
		case "code", "peer", "server-id", "target": // a problem's code; a member, as raft names it
			k.about += a.Value.String() + "\n"
		}
		return true
	})
	return k
}

// pass reports whether the message is to be written now. Otherwise it is counted, and the last one
// of its kind is written later with the count.
func (s *repeats) pass(to slog.Handler, r slog.Record) bool {
	k := kindOf(r)
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.mu.kinds) == 0 {
		time.AfterFunc(repeatWindow, s.endWindow)
	}
	if len(s.mu.kinds) >= mostKinds {
		k.about = ""
	}
	seen := s.mu.kinds[k]
	if seen == nil {
		seen = &repeated{}
		s.mu.kinds[k] = seen
	}
	if seen.written < repeatFirst {
		seen.written++
		return true
	}
	seen.more++
	seen.last, seen.to = r, to
	return false
}

// endWindow writes the counts. A kind that continues to repeat costs one line in each further
// window.
func (s *repeats) endWindow() {
	list := s.counted()
	s.mu.Lock()
	maps.DeleteFunc(s.mu.kinds, func(_ kind, seen *repeated) bool { return seen.more == 0 && !seen.continues })
	for _, seen := range s.mu.kinds {
		seen.continues = false
	}
	if len(s.mu.kinds) > 0 {
		time.AfterFunc(repeatWindow, s.endWindow)
	}
	s.mu.Unlock()
	write(list)
}

// flush writes the last suppressed message of each kind, with the number of suppressed messages.
func (s *repeats) flush() { write(s.counted()) }

// counted returns the kinds that have suppressed messages, ordered by the time of their last
// message, and resets their counts.
func (s *repeats) counted() (list []repeated) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, seen := range s.mu.kinds {
		if seen.more > 0 {
			list = append(list, *seen)
			seen.more, seen.continues = 0, true
		}
	}
	slices.SortFunc(list, func(a, b repeated) int { return a.last.Time.Compare(b.last.Time) })
	return list
}

func write(list []repeated) {
	for _, seen := range list {
		r := seen.last.Clone()
		r.Time = time.Now() // when it is written, as for all other lines
		r.Add("more_like_this", seen.more, "within", repeatWindow)
		_ = seen.to.Handle(context.Background(), r) // a Writer does not fail
	}
}

// repeatHandler is a slog.Handler that leaves out repeated messages.
type repeatHandler struct {
	slog.Handler
	repeats *repeats
}

// Handle implements slog.Handler.
func (h repeatHandler) Handle(ctx context.Context, r slog.Record) error {
	if h.Enabled(ctx, slog.LevelDebug) || isOfAdministrator(r) || h.repeats.pass(h.Handler, r) {
		return h.Handler.Handle(ctx, r)
	}
	return nil
}

// isOfAdministrator reports whether a message has the attribute admin=true. These messages form the
// audit log and are never suppressed. Otherwise a flood of similar messages could hide a change.
func isOfAdministrator(r slog.Record) (is bool) {
	r.Attrs(func(a slog.Attr) bool {
		is = a.Key == "admin" && a.Value.Equal(slog.BoolValue(true))
		return !is
	})
	return is
}

// WithAttrs implements slog.Handler.
func (h repeatHandler) WithAttrs(attributes []slog.Attr) slog.Handler {
	return repeatHandler{h.Handler.WithAttrs(attributes), h.repeats}
}

// WithGroup implements slog.Handler.
func (h repeatHandler) WithGroup(name string) slog.Handler {
	return repeatHandler{h.Handler.WithGroup(name), h.repeats}
}
