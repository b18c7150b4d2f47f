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

// ErrWatchGap matches the error of a watch that cannot resume after its last event. Either the
// servers no longer keep the changes since that event, or the connection broke before EventReady.
// Start a new watch.
var ErrWatchGap = errors.New("the changes since this position are not kept")

// WatchOptions choose what Watch yields. Give one of Key, Prefix and AllKeys.
type WatchOptions struct {
	Key    string
	Prefix string // all keys with this prefix
	// AllKeys watches every key. An empty Prefix alone is an error.
	AllKeys  bool
	FromNow  bool   // yield only changes, not the keys that exist when the watch starts
	After    string // resume after the event with this Event.ID
	Previous bool   // include the previous value in each event
}

// Event is one event of a watch.
type Event struct {
	// Kind is wire.EventPut, EventDeleted, EventExpired or EventReady. EventReady means that all
	// keys that existed at the start of the watch have been yielded.
	Kind     string
	Item     Item  // without Receipt
	Previous *Item // the key's previous Value and Revision; nil without WatchOptions.Previous, or if the key was absent
	// ID is the position after this event, for WatchOptions.After. It may be "" before the first
	// EventReady.
	ID string
}

// Watch yields the existing keys, then EventReady, and then each change of a key, once and in
// order. If the connection breaks, Watch reconnects and resumes after the last event. It ends only
// with an error that reconnecting cannot fix: ErrWatchGap, a refused request, an untrusted
// certificate, or the end of ctx.
func (c *Client) Watch(ctx context.Context, o WatchOptions) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		w := watcher{yield: yield, after: o.After}
		query := url.Values{}
		switch {
		case hasControl(o.After):
			yield(Event{}, refuse("watch", "", wire.CodeInvalidRequest,
				"After has a line break or another control character: give Event.ID as it is"))
			return
		case o.Key != "" && o.Prefix == "" && !o.AllKeys:
			query.Set("key", o.Key)
		case o.Key == "" && o.AllKeys == (o.Prefix == ""):
			query.Set("prefix", o.Prefix)
		default:
			yield(Event{},
				refuse("watch", "", wire.CodeInvalidRequest, "say what to watch: one of Key, Prefix and AllKeys"))
			return
		}
		if o.FromNow {
			query.Set("from", "now")
		}
		if o.Previous {
			query.Set("previous", "true")
		}
		r := &request{
			operation: "watch",
			key:       o.Key + o.Prefix,
			method:    http.MethodGet,
			path:      wire.PathWatch,
			query:     query.Encode(),
			longReply: true,
		}
		r.consume = func(response *http.Response, silence *watchdog.Watchdog) error {
			err := w.read(response, silence)
			// there is no position to resume from, and a restart would miss the deletion of a key
			// that was already yielded
			if w.told && w.after == "" && !w.stopped {
				w.failed = &Error{
					Operation: "watch",
					Outcome:   wire.NotApplied,
					Code:      wire.CodeWatchGap,
					Detail:    "the connection broke before all current keys had arrived: start a new watch",
					Err:       err,
				}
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
			// switch endpoints, because a node that has fallen silent would cost another timeout
			if w.broke && ctx.Err() == nil {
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

// pauseIfRefused backs off and switches endpoints if the node ended the last stream before
// EventReady. Such a stream counts as a failed attempt.
func (c *Client) pauseIfRefused(ctx context.Context, w *watcher) {
	if !w.refused {
		w.refusals = 0
		return
	}
	c.routes.avoid(c.routes.endpoints[c.routes.preferred.Load()])
	_ = sleep(ctx, c.config.Retry.wait(w.refusals, &Error{}, false), 0) // the caller checks whether ctx has ended
	w.refusals++
}

// watcher holds the state of one watch across its successive connections.
type watcher struct {
	yield   func(Event, error) bool
	after   string // the id of the last event
	told    bool   // at least one event has been yielded
	stopped bool
	failed  *Error // an error that reconnecting cannot fix

	ready, refused bool // the last connection delivered EventReady (ready), or EventEnd before any EventReady (refused)
	broke          bool // the last connection ended with an error after some events
	refusals       int  // the number of consecutive refused connections
}

// read yields the events of one connection until the connection ends. If the connection delivered
// no event, read returns an error, so that the retry policy decides when to reconnect.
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
		case "": // a blank line completes the event; only now may the watch resume after its id
			w.after = id
			if kind == "" {
				continue
			}
			progress = true
			silence.Stop() // time spent in the caller's loop body does not count toward the timeout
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

// take handles one event. It returns false if no more events should be read from this connection.
func (w *watcher) take(kind string, data []byte) (more bool, err error) {
	if kind == wire.EventEnd {
		var problem wire.Problem
		if err := json.Unmarshal(data, &problem); err != nil {
			return false, fmt.Errorf("end of a watch: %w", err)
		}
		if problem.Code == wire.CodeWatchGap {
			w.failed = &Error{
				Operation: "watch",
				Outcome:   problem.Outcome,
				Code:      problem.Code,
				Status:    problem.Status,
				Detail:    problem.Detail,
				Problem:   &problem,
			}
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
	told := Event{
		Kind: kind,
		ID:   w.after,
		Item: Item{Key: string(event.Key), Value: event.Value, Revision: event.Revision,
			ExpiresIn: wire.TimeLeft(event.TTL, event.ExpiresAt), ExpiresAt: event.ExpiresAt},
	}
	if event.Previous != nil {
		told.Previous = &Item{Value: event.Previous.Value, Revision: event.Previous.Revision}
	}
	w.told, w.stopped = true, !w.yield(told, nil)
	return !w.stopped, nil
}
