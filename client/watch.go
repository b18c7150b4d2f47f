package client

import (
	"context"
	"errors"
	"iter"
	"net/url"
	"time"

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
	// Kind is wire.EventPut, EventDeleted, EventExpired, EventReady or EventStale.
	Kind     string
	Item     Item  // without Receipt; zero for EventReady and EventStale
	Previous *Item // the key's previous Value and Revision; nil without WatchOptions.Previous, or if the key was absent
	// ID is the position after this event, for WatchOptions.After. It may be "" before the first
	// EventReady.
	ID    string
	Cause error // why the watch is interrupted; set only for EventStale
}

// staleAfter is how long an interrupted watch may take to resume before it yields EventStale.
const staleAfter = 2 * time.Second

// Watch yields the existing keys, then EventReady, and then each change of a key, once and in
// order. Changes may also come before EventReady. A caller that applies all events in order has a
// copy of the keys, which is current at each EventReady.
//
// If the connection breaks or is silent for Config.AttemptTimeout, Watch reconnects, yields the
// missed changes, and then yields EventReady again. If the first attempt to reconnect fails, or
// resuming takes more than 2 s, Watch yields EventStale: the copy may be outdated until the next
// EventReady.
//
// Watch ends only with an error that reconnecting cannot fix: ErrWatchGap, a refused request, an
// untrusted certificate, ErrClosed, or the end of ctx. Leaving the loop closes the connection.
func (c *Client) Watch(ctx context.Context, o WatchOptions) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		query, refused := o.query()
		if refused != nil {
			yield(Event{}, refused)
			return
		}
		// The stream runs in a goroutine of its own, so that EventStale can be yielded while an
		// attempt hangs.
		ctx, release := c.lifetime.bind(ctx)
		stream := newWatchStream(ctx, c, o, query)
		go stream.run()
		defer func() {
			release()
			<-stream.ended
		}()
		if relayEvents(stream, o.After, yield) {
			yield(Event{}, stream.failure)
		}
	}
}

// query checks the options, and returns them as the query of a request.
func (o WatchOptions) query() (string, *Error) {
	query := url.Values{}
	switch {
	case hasControl(o.After):
		return "", refuse("watch", "", wire.CodeInvalidRequest,
			"After has a line break or another control character: give Event.ID as it is")
	case o.Key != "" && o.Prefix == "" && !o.AllKeys:
		query.Set("key", o.Key)
	case o.Key == "" && o.AllKeys == (o.Prefix == ""):
		query.Set("prefix", o.Prefix)
	default:
		return "", refuse("watch", "", wire.CodeInvalidRequest, "say what to watch: one of Key, Prefix and AllKeys")
	}
	if o.FromNow {
		query.Set("from", "now")
	}
	if o.Previous {
		query.Set("previous", "true")
	}
	return query.Encode(), nil
}

// relayEvents yields the events of a stream, and one EventStale for each outage. id is the position
// at which the stream begins. relayEvents returns true when the stream has ended, and false when
// the caller has left its loop.
func relayEvents(stream *watchStream, id string, yield func(Event, error) bool) bool {
	var current outage
	for {
		var event Event
		select {
		case event = <-stream.events:
			if id = event.ID; event.Kind == wire.EventReady {
				current = outage{}
			}
		case cause := <-stream.interruptions:
			if !current.interrupt(cause) {
				continue
			}
			event = current.report(id)
		case <-current.overdue:
			event = current.report(id)
		case <-stream.ended:
			return true
		}
		if !yield(event, nil) {
			return false
		}
	}
}

// outage is the time from an interruption of a watch to the next EventReady. The zero value means
// that there is no outage.
type outage struct {
	cause    error            // the latest interruption
	overdue  <-chan time.Time // fires after staleAfter, unless the outage was reported before
	reported bool
}

// interrupt records an interruption, and says whether the outage must be reported now.
func (o *outage) interrupt(cause error) bool {
	isFirst := o.cause == nil
	if o.cause = cause; isFirst {
		o.overdue = time.After(staleAfter)
	}
	return !isFirst && !o.reported
}

func (o *outage) report(id string) Event {
	o.overdue, o.reported = nil, true
	return Event{Kind: wire.EventStale, ID: id, Cause: o.cause}
}
