package shardrouter_test

import (
	"io"
	"net/http"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// TestStepWithWrongNumberOfResultsIsUnknown: a node also finishes transactions outside of any
// request, where a panic would end the process.
func TestStepWithWrongNumberOfResultsIsUnknown(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		f := newFakeCluster(t, 1, nil)
		f.lead(0)
		n := f.nodes[0]
		n.set(func() {
			n.other = map[string]http.HandlerFunc{replica.PathTransaction: func(w http.ResponseWriter, _ *http.Request) {
				_, _ = io.WriteString(w, `{"result":{"Code":1,"Transaction":{"Decision":1,"Then":[{},{}]}}}`)
			}}
		})
		if err := f.router.FinishTransaction(t.Context(), store.Abort, []byte("k")); err == nil {
			t.Error("a key without a result counts as finished")
		}
		r, err := (&cluster{}).try(request{method: "POST", base: f.server.URL, path: "/v1/txn", body: []byte(`{"then":[{"op":"delete","key":"k"}]}`)})
		if err != nil {
			t.Fatal(err)
		}
		wantStatus(t, r, http.StatusGatewayTimeout, wire.Unknown)
	})
}
