package client

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/kvorum/kvorum/client/internal/watchdog"
	"github.com/kvorum/kvorum/client/wire"
)

// watchStream reads the events of one watch from successive connections.
type watchStream struct {
	ctx     context.Context
	client  *Client
	request *request

	// The channels have no buffers, so the receiver sees everything in order.
	events        chan Event
	interruptions chan error    // why a connection has ended, or why an attempt has failed
	ended         chan struct{} // closed when run returns
	failure       *Error        // an error that reconnecting cannot fix; the receiver may read it after ended

	after      string // the id of the last event
	told       bool   // at least one event has been delivered
	connection watchConnection
}

// watchConnection describes the last connection whose reply has begun.
type watchConnection struct {
	advanced bool   // it delivered an event other than EventEnd
	reason   *Error // why it ended
}

func newWatchStream(ctx context.Context, c *Client, o WatchOptions, query string) *watchStream {
	w := &watchStream{
		ctx:           ctx,
		client:        c,
		events:        make(chan Event),
		interruptions: make(chan error),
		ended:         make(chan struct{}),
		after:         o.After,
	}
	w.request = &request{
		operation:    "watch",
		key:          o.Key + o.Prefix,
		method:       http.MethodGet,
		path:         wire.PathWatch,
		query:        query,
		longReply:    true,
		callerPaced:  true,
		consume:      w.consume,
		failed:       w.interrupt,
		failedInBody: w.blamesEndpoint,
	}
	w.resumeAfterLastEvent()
	return w
}

// run delivers events until ctx ends or the watch fails.
func (w *watchStream) run() {
	defer close(w.ended)
	for refusals := 0; ; {
		if _, failure := w.client.doUnbounded(w.ctx, w.request); failure != nil {
			w.failure = failure
		} else if err := context.Cause(w.ctx); err != nil {
			w.failure = &Error{Operation: "watch", Key: w.request.key, Outcome: wire.NotApplied, Err: err}
		}
		if w.failure != nil {
			return
		}
		w.interrupt(w.connection.reason)
		if w.connection.advanced {
			refusals = 0
			continue
		}
		// The next attempt notices if ctx has ended.
		_ = sleep(w.ctx, w.client.config.Retry.wait(refusals, &Error{}, false), 0)
		refusals++
	}
}

// blamesEndpoint reports whether the watch should resume at another endpoint. A node that has
// fallen silent would cost another timeout, and a node that has ended the stream may be shutting
// down.
func (w *watchStream) blamesEndpoint() bool {
	wasTooSlow := w.connection.advanced && w.connection.reason.Code == wire.CodeWatchSlow
	return w.ctx.Err() == nil && !wasTooSlow
}

func (w *watchStream) interrupt(reason *Error) {
	cause := *reason // the retry loop may still change the original
	select {
	case w.interruptions <- &cause:
	case <-w.ctx.Done():
	}
}

func (w *watchStream) resumeAfterLastEvent() {
	if w.after != "" {
		w.request.header = [][2]string{{"Last-Event-ID", w.after}}
	}
}

// consume delivers the events of one connection. If the connection had no event, consume returns an
// error, so that the retry policy decides when to reconnect.
func (w *watchStream) consume(response *http.Response, silence *watchdog.Watchdog) error {
	w.connection = watchConnection{}
	err := w.read(response.Body, silence)
	w.resumeAfterLastEvent()
	if w.connection.reason == nil {
		w.connection.reason = &Error{
			Operation: "watch",
			Key:       w.request.key,
			Outcome:   wire.NotApplied,
			Detail:    "the connection to " + response.Request.URL.Host + " has ended",
			Err:       cause(response.Request.Context(), err),
		}
	}
	switch reason := w.connection.reason; {
	case reason.Code == wire.CodeWatchGap:
		w.failure = reason
	case w.told && w.after == "":
		// There is no position to resume from, and a restart would miss the deletion of a key that
		// was already delivered.
		w.failure = &Error{
			Operation: "watch",
			Outcome:   wire.NotApplied,
			Code:      wire.CodeWatchGap,
			Detail:    "the connection broke before all current keys had arrived: start a new watch",
			Err:       err,
		}
	case !w.connection.advanced || errors.Is(err, errBadEvent):
		return err
	}
	return nil
}

var errBadEvent = errors.New("an event of the watch is malformed")

// read handles events until the connection ends. It returns nil after EventEnd.
func (w *watchStream) read(body io.Reader, silence *watchdog.Watchdog) error {
	lines := bufio.NewScanner(body)
	lines.Buffer(make([]byte, 4<<10), wire.MaxLineBytes)
	kind, id := "", w.after
	var data []byte
	for lines.Scan() {
		silence.Start()
		name, value, _ := strings.Cut(lines.Text(), ": ")
		switch name {
		case "event":
			kind = value
		case "id":
			id = value
		case "data":
			data = []byte(value)
		case "": // a blank line completes the event; only now may the watch resume after its id
			w.after = id
			if kind == wire.EventEnd {
				return w.takeEnd(data)
			}
			w.client.routes.table.keepCurrent() // the client may make no other calls
			silence.Stop()                      // time spent in the caller's loop body does not count
			if err := w.deliver(kind, data); err != nil {
				return err
			}
			silence.Start()
			kind, data = "", nil
		}
	}
	return cmp.Or(lines.Err(), errCut)
}

func (w *watchStream) takeEnd(data []byte) error {
	var problem wire.Problem
	if err := json.Unmarshal(data, &problem); err != nil {
		return fmt.Errorf("%w: %w", errBadEvent, err)
	}
	w.connection.reason = &Error{
		Operation: "watch",
		Outcome:   wire.NotApplied,
		Code:      problem.Code,
		Status:    problem.Status,
		Detail:    problem.Detail,
		Problem:   &problem,
	}
	return nil
}

// deliver passes an event to the receiver. A heartbeat has no kind, and is skipped.
func (w *watchStream) deliver(kind string, data []byte) error {
	if kind == "" {
		return nil
	}
	var change wire.KeyEvent
	if err := json.Unmarshal(data, &change); err != nil {
		return fmt.Errorf("%w: %w", errBadEvent, err)
	}
	event := Event{Kind: kind, ID: w.after, Item: itemOf(change.Entry)}
	if change.Previous != nil {
		event.Previous = &Item{Value: change.Previous.Value, Revision: change.Previous.Revision}
	}
	select {
	case w.events <- event:
		w.told, w.connection.advanced = true, true
		return nil
	case <-w.ctx.Done():
		return context.Cause(w.ctx)
	}
}
