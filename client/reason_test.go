//go:build go1.25

package client

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/client/internal/pipenet"
	"github.com/kvorum/kvorum/client/wire"
)

// TestErrorHasTheServersReason: the server takes 8 s to report that a shard has no leader, and the
// operation may take 10 s. A second attempt would be cut off after 2 s, and its unknown outcome
// would hide the reason.
func TestErrorHasTheServersReason(t *testing.T) {
	noLeader := func(w http.ResponseWriter, r *http.Request) {
		<-time.After(8 * time.Second)
		wire.NewProblem(wire.CodeNoLeader, "start its nodes").Write(w)
	}
	startingThenNoLeader := func() http.HandlerFunc {
		first := true
		return func(w http.ResponseWriter, r *http.Request) {
			if first {
				first = false
				<-time.After(3 * time.Second)
				wire.NewProblem(wire.CodeDraining, "start its nodes").Write(w)
				return
			}
			noLeader(w, r)
		}
	}
	for name, test := range map[string]struct {
		do       write
		handler  http.HandlerFunc
		outcome  wire.Outcome
		attempts int
	}{
		"write":         {keyedPut, noLeader, wire.NotApplied, 1},
		"read":          {get, noLeader, wire.NotApplied, 1},
		"write cut off": {keyedPut, startingThenNoLeader(), wire.Unknown, 2},
		"read cut off":  {get, startingThenNoLeader(), wire.NotApplied, 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var network pipenet.Network
				url := network.Serve(t, test.handler)
				c := connect(t, func(config *Config) {
					config.Timeout = 10 * time.Second
					config.Dial = network.Dial
				}, url)
				err := test.do(t.Context(), c)
				var failure *Error
				if !errors.As(err, &failure) || failure.Outcome != test.outcome || failure.Attempts != test.attempts ||
					!strings.Contains(err.Error(), "start its nodes") {
					t.Error(err)
				}
				if !errors.Is(err, context.DeadlineExceeded) {
					t.Error("the reason why it was not tried again is missing:", err)
				}
			})
		})
	}
}
