package httpapi

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/auth"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
)

// watchBytes is the memory that a watch needs in addition to its connection.
const watchBytes = 16 << 10

type watchHandler struct {
	service  kv.Service
	auth     *auth.Authorizer
	budget   *budget.Budget
	open     prometheus.Gauge
	stopping context.Context
}

// serve starts a watch and sends the current rows as server-sent events. The returned function rest
// then sends the changes.
func (h watchHandler) serve(w http.ResponseWriter, req *http.Request) (rest func(), err error) {
	held := h.budget.Holder()
	ctx, cancel := context.WithCancelCause(req.Context())
	watch, err := h.begin(ctx, req, held)
	if err != nil {
		cancel(nil)
		held.Close()
		return nil, err
	}
	out := newEventStream(w)
	release := context.AfterFunc(h.stopping, func() { cancel(errStopping()) })
	ended := watch.SendExisting(eventSender(out))
	held.Give(httpio.StreamBytes)
	return func() {
		defer held.Close()
		defer cancel(nil)
		defer watch.Close()
		defer release()
		if req.Method == http.MethodHead {
			return
		}
		h.open.Inc()
		defer h.open.Dec()
		if ended == nil {
			ended = sendEvents(out, watch)
		}
		if reason := (*wire.Error)(nil); errors.As(ended, &reason) { // else the client has disconnected
			_ = out.Event(wire.EventEnd, "", reason.Problem())
			_ = out.Flush()
		}
	}, nil
}

func (h watchHandler) begin(ctx context.Context, req *http.Request, held *budget.Holder) (kv.Watch, error) {
	query, err := parseWatch(req)
	if err != nil {
		return nil, err
	}
	if err := h.auth.CheckRead(ctx, query.Keys().Start); err != nil { // check before taking memory from the budget
		return nil, err
	}
	if err := httpio.TakeMemory(held, watchBytes+httpio.StreamBytes); err != nil {
		return nil, err
	}
	if h.stopping.Err() != nil {
		return nil, errStopping()
	}
	return h.service.Watch(ctx, query)
}

func errStopping() error {
	return wire.Errorf(wire.CodeDraining,
		"this node is shutting down: continue at another node, from the last event id")
}

func parseWatch(req *http.Request) (query kv.WatchQuery, err error) {
	values, err := httpio.ParseQuery(req.URL.RawQuery, "a watch", "key", "prefix", "from", "previous", tokenParameter)
	if err != nil {
		return query, err
	}
	from := values.Get("from")
	query = kv.WatchQuery{
		Key:      []byte(values.Get("key")),
		Prefix:   []byte(values.Get("prefix")),
		Previous: values.Get("previous") == "true",
		After:    strings.Join(req.Header["Last-Event-Id"], ""),
		FromNow:  from == "now",
	}
	switch {
	case len(query.Key) == 0 && !values.Has("prefix"):
		return query, wire.Invalid("say what to watch: key=... or prefix=... (prefix= for all keys)")
	case len(query.Key) > 0 && values.Has("prefix"):
		return query, wire.Invalid("key and prefix exclude each other: give one")
	case max(len(query.Key), len(query.Prefix)) > wire.MaxKeyBytes:
		return query, wire.Errorf(wire.CodeKeyTooLong, "keys have at most %d bytes", wire.MaxKeyBytes)
	case from != "" && from != "state" && from != "now":
		return query, wire.Invalid(
			"from %s is unknown: use state (the default, which first sends the current values), or now", kv.Quote(from))
	case values.Has("previous") && !query.Previous:
		return query, wire.Invalid("previous %s is unknown: use true, or leave it out",
			kv.Quote(values.Get("previous")))
	}
	return query, nil
}

// sendEvents returns when the watch ends or the client disconnects.
func sendEvents(out *eventStream, watch kv.Watch) (err error) {
	send := eventSender(out)
	for err == nil {
		if err = out.Flush(); err == nil {
			err = watch.Receive(send)
		}
	}
	return err
}

// eventSender returns a function that writes an event of a watch to out.
func eventSender(out *eventStream) func(kv.Event) error {
	return func(event kv.Event) error {
		switch event.Kind {
		case "":
			return out.ID(event.ID)
		case wire.EventReady:
			return out.Event(event.Kind, event.ID, struct{}{})
		}
		return out.Event(event.Kind, event.ID, event.Change)
	}
}
