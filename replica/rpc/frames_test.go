package rpc

import (
	"bytes"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// fill gives a random value to each field but the named ones. So a field that is added to a request
// or a reply, and not to its frame, fails the round trip.
func fill(t *rapid.T, v reflect.Value, except ...string) {
	switch {
	case v.Type() == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(wire.DeadlineAt(rapid.Uint64Max(1<<47).Draw(t, "time"))))
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			if !slices.Contains(except, v.Type().Field(i).Name) {
				fill(t, v.Field(i), except...)
			}
		}
	case v.Kind() == reflect.Slice:
		for i := range rapid.IntRange(1, 3).Draw(t, "length") {
			v.Set(reflect.Append(v, reflect.Zero(v.Type().Elem())))
			fill(t, v.Index(i))
		}
	case v.Kind() == reflect.Pointer:
		if rapid.Bool().Draw(t, "present") {
			v.Set(reflect.New(v.Type().Elem()))
			fill(t, v.Elem())
		}
	case v.Kind() == reflect.Bool:
		v.SetBool(rapid.Bool().Draw(t, "flag"))
	case v.Kind() == reflect.String:
		v.SetString(rapid.StringN(0, 20, -1).Draw(t, "text"))
	default:
		v.Set(reflect.ValueOf(rapid.Int64().Draw(t, "number")).Convert(v.Type()))
	}
}

func TestRequestsSurviveARoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := kv.Request{
			Operation:   kv.Operation(rapid.IntRange(0, int(kv.Operations)-1).Draw(t, "operation")),
			Consistency: wire.Linearizable,
		}
		unused := "Consistency MaxStale AttemptTimeout ReadConditions"
		if want.Operation.Reads() {
			unused = "Condition Revision BaseRevision TTL ExpiresAt Step Bounds Retry"
		}
		fill(t, reflect.ValueOf(&want).Elem(), strings.Fields("Operation "+unused)...)
		content, _, _ := cutFrame(append(appendRequest(nil, 300, &want), want.Value...))
		if id, got, _ := decodeRequest(content, 10); id != 300 || !reflect.DeepEqual(got, want) {
			t.Fatalf("request %d is %+v, want %+v", id, got, want)
		}
	})
}

func TestRepliesSurviveARoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var reply kv.Reply
		var refusal wire.Error
		fill(t, reflect.ValueOf(&reply).Elem(), "Value", "Body", "TrackValue")
		fill(t, reflect.ValueOf(&refusal).Elem())
		r := newReplyReader(bytes.NewReader(appendReply(appendReply(nil, 1, &reply, &refusal), 2, &reply, nil)))
		for _, want := range []replyFrame{{id: 1, refusal: &refusal}, {id: 2, reply: reply}} {
			if _ = r.next(true); !reflect.DeepEqual(r.last, want) { // most are not valid
				t.Fatalf("got %+v, want %+v", r.last, want)
			}
		}
	})
}

// FuzzRequestFrames: what is accepted makes a log entry that replicas can decode.
func FuzzRequestFrames(f *testing.F) {
	f.Add(bytes.Join(encodeRequests(batchHeader{}.encode(), smallWrites()[:5]...), nil))
	f.Fuzz(func(t *testing.T, body []byte) {
		header, frames, _ := cutFrame(body)
		_, _ = decodeBatchHeader(header)
		requests, err := decodeBatch(frames, 100, budget.New(1<<30).Holder())
		if err != nil && wire.AsError(err).Outcome() != wire.NotApplied {
			t.Fatal(err)
		}
		for _, req := range requests {
			_, err := store.DecodeEntry(store.AppendEntry(nil, store.Entry{Commands: []store.Command{req.Command()}}))
			if err != nil {
				t.Fatalf("%+v: %v", req, err)
			}
		}
	})
}

// FuzzReplyFrames: what is accepted has an outcome.
func FuzzReplyFrames(f *testing.F) {
	f.Add(append(appendReply(nil, 0, &kv.Reply{Outcome: wire.Applied, Size: 1}, nil), '1'), false)
	f.Add(appendReply(nil, 0, &kv.Reply{}, wire.Invalid("no")), true)
	f.Fuzz(func(t *testing.T, body []byte, isRead bool) {
		for r := newReplyReader(bytes.NewReader(body)); r.next(isRead) == nil; {
			if result, _ := r.result(); !outcomeOf(result.Reply, result.Err).Valid() {
				t.Fatalf("%+v", result)
			}
		}
	})
}
