package tap

import (
	"slices"
	"testing"

	"github.com/kvorum/kvorum/sim/internal/vnet"
)

func TestRequestsAndRepliesAreSignalled(t *testing.T) {
	var got []Signal
	tap := New(Config{Signal: func(s Signal) { got = append(got, s) }})
	tap.Opened(1, &vnet.Host{Name: "clients"}, &vnet.Host{Name: "n1"}, 8080, 0)
	tap.Sent(1, false, []byte("GET /v1/watch?prefix=a HTTP/1.1\r\nKvorum-Shard: 2\r\n\r\n"), 0)
	tap.Sent(1, true, []byte("HTTP/1.1 200 OK\r\n\r\n"), 0)
	tap.Sent(1, true, []byte("event: put\n"), 0)
	want := []Signal{
		{"client request GET /v1/watch ", 2, "clients", "n1"},
		{"client reply GET /v1/watch ", 2, "n1", "clients"},
		{"client more reply GET /v1/watch ", 2, "n1", "clients"},
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestPaddingOfAProbeIsNotTakenForFrames(t *testing.T) {
	const padding = 100
	probe := make([]byte, controlFrameBytes+padding)
	probe[0], probe[4*8] = controlProbe|controlReply, padding
	var c connection
	if cut, whole := c.controlled(probe[:len(probe)-1]), c.controlled(probe); cut != 0 || whole != len(probe) {
		t.Errorf("took %d bytes of a cut probe and %d of a whole one, want 0 and %d", cut, whole, len(probe))
	}
}
