package peer

import (
	"bytes"
	"log/slog"
	"regexp"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

func TestEachReasonOfRefusalIsLoggedOnceInAMinute(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var memory memnet.Network
		var log bytes.Buffer
		l, err := memory.Listen(t.Context(), "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		security := NewSecurity([]access.Secret{access.NewSecret()})
		s := Serve(l, func() Identity { return alpha }, security, slog.New(slog.NewTextHandler(&log, nil)))
		for range 7 { // from 0 to 60 s
			for _, call := range []struct {
				security    *Security
				cluster, to string
			}{{security, "other", ""}, {security, alpha.Cluster, "other"}, {open, alpha.Cluster, ""}} {
				_, _, err := call.security.Dial(t.Context(), Identity{Cluster: call.cluster}, API, Target{
					Address: l.Addr().String(),
					Node:    call.to,
					Dial:    memory.Dial,
				})
				if err == nil {
					t.Errorf("%+v was accepted", call)
				}
				synctest.Wait()
			}
			time.Sleep(10 * time.Second)
		}
		s.Close()
		want := []string{
			"count=1", "wrong cluster", "count=1", "wrong node", "count=1", "TLS", "count=6", "wrong cluster",
			"count=6", "wrong node", "count=6", "TLS",
		}
		got := regexp.MustCompile(`count=\d+|wrong \w+|TLS\b`).FindAllString(log.String(), -1)
		if !slices.Equal(slices.Compact(got), want) {
			t.Errorf("the log says:\n%s", &log)
		}
	})
}
