package wire

import (
	"net/http"
	"testing"
)

func TestConsistencyHeaderSurvivesARoundTrip(t *testing.T) {
	for text, want := range map[string]Receipt{
		"linearizable; leader":   {Consistency: Linearizable, AtLeader: true},
		"linearizable; follower": {Consistency: Linearizable},
		"bounded; leader":        {Consistency: Bounded, AtLeader: true},
		"stale; follower":        {Consistency: Stale},
	} {
		got := ParseReceipt(http.Header{HeaderConsistency: {text}})
		if got != want || got.ConsistencyHeader() != text {
			t.Errorf("%q is parsed as %+v, and formatted as %q", text, got, got.ConsistencyHeader())
		}
	}
}
