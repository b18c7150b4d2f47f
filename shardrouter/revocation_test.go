package shardrouter

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// TestCutOffNodeRefusesTokens: under the strict rule, as they may have been revoked.
func TestCutOffNodeRefusesTokens(t *testing.T) {
	admin := access.NewSecret().AdminToken()
	r := New(Config{Self: peer.Identity{Cluster: "c"}, Access: Access{AdminTokens: []string{admin}, StrictRevocation: true}})
	id, token := access.NewToken()
	r.install(wire.Table{Cluster: "c", Version: 1, SlotFunction: "last-byte", Slots: make([]uint32, store.SlotCount),
		Tokens: []wire.Token{{ID: id, Name: "app", Hash: access.HashToken(token), Rights: wire.Rights{Read: []string{""}}}}})
	for _, test := range []struct {
		confirmed time.Duration // ago; 0: never
		token     string
		want      wire.Code
	}{
		{0, token, wire.CodeNotReady}, {0, admin, ""}, {time.Second, token, ""}, {time.Second, token + "x", wire.CodeUnauthorized},
		{maxUnconfirmed + time.Second, token, wire.CodeNotReady}, {maxUnconfirmed + time.Second, admin, ""},
	} {
		r.auth.freshness.confirmed.Store(nil)
		if test.confirmed > 0 {
			at := time.Now().Add(-test.confirmed)
			r.auth.freshness.confirmed.Store(&at)
		}
		_, err := r.identify(http.Header{"Authorization": {"Bearer " + test.token}})
		code := wire.Code("")
		if err != nil {
			code = wire.AsError(err).Code
		}
		if code != test.want {
			t.Errorf("confirmed %s ago, token %.12s...: got %q, want %q", test.confirmed, test.token, code, test.want)
		}
	}
}

// TestCutOffNodeDoesNotCallTokensRevoked: the client of a watch should go on at another node.
func TestCutOffNodeDoesNotCallTokensRevoked(t *testing.T) {
	r := New(Config{Self: peer.Identity{Cluster: "c"}, Access: Access{AdminTokens: []string{"admin"}, StrictRevocation: true}})
	r.install(wire.Table{Cluster: "c", Version: 1, SlotFunction: "last-byte", Slots: make([]uint32, store.SlotCount), Tokens: []wire.Token{{ID: "a"}}})
	watch, end := r.auth.whileValid(context.WithValue(t.Context(), callerKey{}, &caller{id: "a"}))
	defer end()
	go r.keepRevoking(t.Context())
	<-watch.Done()
	if reason := wire.AsError(context.Cause(watch)); reason.Code != wire.CodeNotReady {
		t.Errorf("the watch ends with %v", reason)
	}
}
