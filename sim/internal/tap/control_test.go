package tap

import "testing"

func TestPaddingOfAProbeIsNotTakenForFrames(t *testing.T) {
	const padding = 100
	probe := make([]byte, controlFrameBytes+padding)
	probe[0], probe[controlFrameBytes-1] = controlProbe|controlReply, padding
	var c connection
	if cut, whole := c.controlled(probe[:len(probe)-1]), c.controlled(probe); cut != 0 || whole != len(probe) {
		t.Errorf("took %d bytes of a cut probe and %d of a whole one, want 0 and %d", cut, whole, len(probe))
	}
}
