package workload

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	lin "github.com/kvorum/kvorum/linearizability"
)

func TestUnexpectedErrorsAreRecognized(t *testing.T) {
	for code := range wire.Codes {
		want := map[wire.Code]bool{
			wire.CodeInvalidRequest:      true,
			wire.CodeNoSuchPath:          true,
			wire.CodeMethodNotAllowed:    true,
			wire.CodeKeyTooLong:          true,
			wire.CodeValueTooLarge:       true,
			wire.CodeIdempotencyMismatch: true,
			wire.CodeWriteIDReused:       true,
			wire.CodeInternal:            true,
		}[code]
		if wrong := isUnexpected(fmt.Errorf("put: %w", &client.Error{Code: code})); wrong != want {
			t.Errorf("%s: %t", code, wrong)
		}
	}
	for _, err := range []error{nil, context.Canceled, &client.Error{}} {
		if isUnexpected(err) {
			t.Errorf("%v was not deserved", err)
		}
	}
}

type unheard struct{}

func (unheard) Called(*lin.Operation) uint64    { return 0 }
func (unheard) Returned(uint64, *lin.Operation) {}

// TestShortAttemptTimeoutRepeatsTheWrite checks that one client in four ends an attempt early and
// sends the write again, to a node that replies.
func TestShortAttemptTimeoutRepeatsTheWrite(t *testing.T) {
	for number, hasty := range map[int]bool{1: true, 2: false} {
		silent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodGet { // the client asks whether it is ready
				return
			}
			// A server notices a closed connection only after it has read the body.
			_, _ = io.Copy(io.Discard, r.Body)
			<-r.Context().Done()
		}))
		quick := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set(wire.HeaderOutcome, string(wire.Applied))
		}))
		endpoints := []string{quick.URL, quick.URL}
		endpoints[number%2] = silent.URL // each client begins with the endpoint of its number
		c := Config{
			Endpoints:           endpoints,
			AttemptTimeout:      time.Hour,
			OperationTimeout:    time.Second,
			ShortAttemptTimeout: 200 * time.Millisecond,
			EndpointsOnly:       true,
		}
		if hasty {
			c.OperationTimeout = time.Minute // only the other client is meant to reach it
		}
		w, err := newWorker(c, number, false, unheard{})
		if err != nil {
			t.Fatal(err)
		}
		o := &lin.Operation{Key: "k", Kind: lin.Put}
		w.fillWrite(o)
		w.executeWithin(w.OperationTimeout, o)
		if applied := o.Outcome == lin.Applied; applied != hasty {
			t.Errorf("client %d, hasty %t: outcome %s", number, hasty, o.Outcome)
		}
		silent.Close()
		quick.Close()
	}
}
