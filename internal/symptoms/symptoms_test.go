package symptoms

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

func TestRecentRequests(t *testing.T) {
	const succeeds, fails = wire.Code(""), wire.CodeNoLeader
	for name, test := range map[string]struct {
		codes            []wire.Code
		gap              time.Duration
		requests, failed uint64
		failingSeconds   float64
	}{
		"a missing key is an answer":      {[]wire.Code{fails, wire.CodeNotFound, fails}, time.Second, 3, 2, 2},
		"a refused token is not counted":  {[]wire.Code{fails, wire.CodeUnauthorized, fails}, time.Second, 2, 2, 2},
		"rare failures add up":            {[]wire.Code{fails, fails, fails}, 30 * time.Second, 1, 1, 60},
		"a success ends rare failures":    {[]wire.Code{fails, succeeds, fails}, 20 * time.Second, 1, 1, 0},
		"very rare failures are separate": {[]wire.Code{fails, fails}, time.Hour, 1, 1, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := New()
				for _, code := range test.codes {
					time.Sleep(test.gap)
					r.NoteRequest(Group{Kind: wire.RequestsWrite}, time.Now(), code, "")
				}
				got := r.Report().Requests[0]
				if got.Requests != test.requests || got.Failed != test.failed ||
					got.FailingSeconds != test.failingSeconds {
					t.Errorf("got %+v, want %+v", got, test)
				}
			})
		})
	}
}
