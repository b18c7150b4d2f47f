package controller

import (
	"bytes"
	"testing"
)

// FuzzControlFrame: what decodes encodes to the same bytes; nothing else is accepted.
func FuzzControlFrame(f *testing.F) {
	f.Add(controlFrame{kind: controlConfirm, id: 1, term: 2, answer: 3, index: 4}.append(nil))
	f.Add(controlFrame{kind: controlStatus | controlReply, id: 1 << 63}.append(nil))
	f.Add(controlFrame{kind: controlProbe, index: probeBytes}.append(nil)[:controlFrameBytes])
	f.Add(append([]byte{byte(controlProbe)}, bytes.Repeat([]byte{0xff}, controlFrameBytes-1)...))
	f.Add([]byte{})
	f.Add(make([]byte, controlFrameBytes))
	f.Add(bytes.Repeat([]byte{0xff}, controlFrameBytes+1))
	f.Fuzz(func(t *testing.T, b []byte) {
		frame, err := decodeControlFrame(b)
		if err != nil {
			return
		}
		switch frame.kind &^ controlReply {
		case controlConfirm, controlReadIndex, controlStatus, controlLeaderLink, controlProbe:
		default:
			t.Fatalf("kind %d accepted", frame.kind)
		}
		b = append(bytes.Clone(b), make([]byte, frame.padding())...)
		if back := frame.append(nil); !bytes.Equal(back, b) {
			t.Fatalf("%x became %x", b, back)
		}
		var buffer [controlFrameBytes]byte
		if again, err := readControlFrame(bytes.NewReader(b), &buffer); err != nil || again != frame {
			t.Fatalf("%v, %v", again, err)
		}
	})
}
