package httpserver

import (
	"net/http"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
)

// With 8 places there is none for short requests, and with 10 there is one.
func TestEventSourceWithoutASlotGetsNoErrorStatus(t *testing.T) {
	for _, limit := range []int{8, 10} {
		h := newWorking()
		address := serve(t, Options{Handler: h, Limiter: NewConnectionLimiter(limit, nil, nil)})
		for range limit - limit/reservedDivisor - limit/shortDivisor {
			dial(t, address).send(health)
			<-h.asked
		}
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address+wire.PathWatch, nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Accept", wire.MediaTypeEvents)
		if reply, err := new(http.Transport).RoundTrip(req); err == nil {
			reply.Body.Close()
			t.Errorf("%d places: status %d", limit, reply.StatusCode)
		}
		close(h.may)
	}
}
