package importer

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

type silentMeter struct{}

func (silentMeter) Show(int64, int64) {}
func (silentMeter) Say(string)        {}
func (silentMeter) End(int64, int64)  {}

// TestRefusalDoesNotHideAnUnknownOutcome checks that the import reports an unknown outcome if one
// worker is refused while the request of another worker is still unanswered.
func TestRefusalDoesNotHideAnUnknownOutcome(t *testing.T) {
	var requests atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if requests.Add(1) == 1 {
			<-r.Context().Done()
			return
		}
		w.Header().Set(wire.HeaderOutcome, string(wire.NotApplied))
		w.WriteHeader(http.StatusUnauthorized)
	}))
	defer server.Close()
	kv, err := client.New(client.Config{Endpoints: []string{server.URL}})
	if err != nil {
		t.Fatal(err)
	}
	defer kv.Close()
	// The keys a and b belong to different lanes.
	job, err := NewJob(t.Context(), kv, strings.NewReader("a\nb\n"), State{ImportID: "test", Lanes: 2},
		Options{Lines: true, Parallel: 2, Batch: 1, RetryFor: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	err = job.Run(t.Context(), silentMeter{})
	if !errors.Is(err, client.ErrUnknownOutcome) || !strings.Contains(err.Error(), "401") {
		t.Errorf("got %v, want the refusal together with an unknown outcome", err)
	}
}
