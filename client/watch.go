package client

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"strings"

	"github.com/kvorum/kvorum/client/internal/watchdog"
	"github.com/kvorum/kvorum/client/wire"
)

// ErrWatchGap matches the error of a watch that can't go on after its last event, because the
// changes since then are not kept, or because the connection broke before EventReady: begin anew.
var ErrWatchGap = errors.New("the changes since this position are not kept")

// WatchOptions choose what Watch yields. Give one of Key, Prefix and AllKeys.
type WatchOptions struct {
	Key    string
	Prefix string // all keys that begin so
	// AllKeys is needed in place of an empty Prefix.
	AllKeys  bool
	FromNow  bool   // only changes, not what is there at the beginning
	After    string // Event.ID of the last event that was seen: go on after it
	Previous bool   // with the values before
}

// Event is one event of a watch.
type Event struct {
	// Kind is wire.EventPut, EventDeleted, EventExpired, or EventReady: everything that was there
	// at the beginning has been yielded.
	Kind     string
	Item     Item  // without Receipt
	Previous *Item // with WatchOptions.Previous, if the key was there before: Value and Revision
	// ID is the position after this event, for WatchOptions.After. It may be "" before the first
	// EventReady.
	ID string
}

// Watch yields the present keys, then EventReady, and then each change of a key once and in order.
// It connects again after a break and goes on where it was. It ends with an error that a new
// connection cannot fix: ErrWatchGap, a refusal, untrusted certificates, or the end of ctx.
func (c *Client) Watch(ctx context.Context, o WatchOptions) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		w := watcher{yield: yield, after: o.After}
		query := url.Values{}
		switch {
		case hasControl(o.After):
			yield(Event{}, refuse("watch", "", wire.CodeInvalidRequest, "After has a line break or another control character: give Event.ID as it is"))
			return
		case o.Key != "" && o.Prefix == "" && !o.AllKeys:
			query.Set("key", o.Key)
		case o.Key == "" && o.AllKeys == (o.Prefix == ""):
			query.Set("prefix", o.Prefix)
		default:
			yield(Event{}, refuse("watch", "", wire.CodeInvalidRequest, "say what to watch: one of Key, Prefix and AllKeys"))
			return
		}
		if o.FromNow {
			query.Set("from", "now")
		}
		if o.Previous {
			query.Set("previous", "true")
		}
		r := &request{operation: "watch", key: o.Key + o.Prefix, method: http.MethodGet, path: wire.PathWatch, query: query.Encode(), longReply: true}
		r.consume = func(response *http.Response, silence *watchdog.Watchdog) error {
			err := w.read(response, silence)
			if w.told && w.after == "" && !w.stopped { // a key that was yielded may be gone before a new connection begins
				w.failed = &Error{Operation: "watch", Outcome: wire.NotApplied, Code: wire.CodeWatchGap, Detail: "the connection broke before all present keys had arrived: begin anew", Err: err}
				return nil
			}
			r.header = [][2]string{{"Last-Event-ID", w.after}}
			return err
		}
		if w.after != "" {
			r.header = [][2]string{{"Last-Event-ID", w.after}}
		}
		for !w.stopped {
			if _, failure := c.doUnbounded(ctx, r); failure != nil {
				yield(Event{}, failure)
				return
			}
			if w.broke && ctx.Err() == nil { // a node that has fallen silent would cost another timeout
				c.routes.avoid(c.routes.endpoints[c.routes.preferred.Load()])
			}
			c.pauseIfRefused(ctx, &w)
			if err := context.Cause(ctx); err != nil && !w.stopped {
				w.failed = &Error{Operation: "watch", Key: r.key, Outcome: wire.NotApplied, Err: err}
			}
			if w.failed != nil {
				yield(Event{}, w.failed)
				return
			}
		}
	}
}

// pauseIfRefused treats a connection that the node has ended before EventReady as a failed attempt.
func (c *Client) pauseIfRefused(ctx context.Context, w *watcher) {
	if !w.refused {
		w.refusals = 0
		return
	}
	c.routes.avoid(c.routes.endpoints[c.routes.preferred.Load()])
	_ = sleep(ctx, c.config.Retry.wait(w.refusals, &Error{}, false), 0) // the caller looks at ctx
	w.refusals++
}

// watcher reads one connection after the other.
type watcher struct {
	yield   func(Event, error) bool
	after   string // the last id
	told    bool   // events were yielded
	stopped bool
	failed  *Error // that a new connection does not fix

	ready, refused bool // the last connection had EventReady; it had EventEnd before that
	broke          bool // the last connection ended with an error after some events
	refusals       int  // connections in a row that were refused
}

// read yields the events of one connection until it ends. It returns an error if it brought no
// event: then the retry policy says when to connect again.
func (w *watcher) read(response *http.Response, silence *watchdog.Watchdog) error {
	lines := bufio.NewScanner(response.Body)
	lines.Buffer(make([]byte, 4<<10), wire.MaxLineBytes)
	progress := false
	w.ready, w.refused, w.broke = false, false, false
	kind, id := "", w.after
	var data []byte
	for lines.Scan() {
		silence.Start()
		line := lines.Text()
		name, value, _ := strings.Cut(line, ": ")
		switch name {
		case "event":
			kind = value
		case "id":
			id = value
		case "data":
			data = []byte(value)
		case "": // the event is complete: only now its id counts
			w.after = id
			if kind == "" {
				continue
			}
			progress = true
			silence.Stop() // the caller may take its time
			more, err := w.take(kind, data)
			silence.Start()
			if !more || err != nil {
				return err
			}
			kind, data = "", nil
		}
	}
	if progress {
		w.broke = lines.Err() != nil
		return nil
	}
	return errors.Join(errCut, lines.Err())
}

// take yields one event. It reports false after the last one of this connection.
func (w *watcher) take(kind string, data []byte) (more bool, err error) {
	if kind == wire.EventEnd {
		var problem wire.Problem
		if err := json.Unmarshal(data, &problem); err != nil {
			return false, fmt.Errorf("end of a watch: %w", err)
		}
		if problem.Code == wire.CodeWatchGap {
			w.failed = &Error{Operation: "watch", Outcome: problem.Outcome, Code: problem.Code, Status: problem.Status, Detail: problem.Detail, Problem: &problem}
		} else {
			w.refused = !w.ready
		}
		return false, nil
	}
	w.ready = w.ready || kind == wire.EventReady
	var event wire.KeyEvent
	if err := json.Unmarshal(data, &event); err != nil {
		return false, fmt.Errorf("event of a watch: %w", err)
	}
	told := Event{Kind: kind, ID: w.after, Item: Item{Key: string(event.Key), Value: event.Value, Revision: event.Revision,
		ExpiresIn: wire.TimeLeft(event.TTL, event.ExpiresAt), ExpiresAt: event.ExpiresAt}}
	if event.Previous != nil {
		told.Previous = &Item{Value: event.Previous.Value, Revision: event.Previous.Revision}
	}
	w.told, w.stopped = true, !w.yield(told, nil)
	return !w.stopped, nil
}
