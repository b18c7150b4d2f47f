package replica

import (
	"bufio"
	"bytes"
	"io"
	"reflect"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/wire"
)

func framesOf(encoded []byte) *bufio.Reader {
	return bufio.NewReaderSize(bytes.NewReader(encoded), FrameReaderBytes)
}

var (
	largestWrite = ForwardedWrite{Delete: true, Key: bytes.Repeat([]byte("k"), wire.MaxKeyBytes), Value: make([]byte, largestForwardedValue),
		Condition: 255, Revision: 1<<64 - 1, IdempotencyKey: strings.Repeat("i", 255)}
	someResults = []ForwardedResult{
		{Code: 1, Revision: 2, Replayed: true, Epoch: 3, Term: 4, Index: 1<<64 - 1},
		{SendAlone: true},
		{Err: &wire.Error{Code: wire.CodeSlotMoved, Detail: strings.Repeat("\x00", longestForwardedDetail), Leader: "n1", MovedTo: 5}},
	}
)

func TestFramesAreReadAsTheyWereWritten(t *testing.T) {
	frame := largestWrite.AppendFrame(nil)
	if got, err := ReadForwardedWrite(framesOf(frame)); err != nil || !reflect.DeepEqual(got, largestWrite) {
		t.Errorf("the write differs: %v", err)
	}
	if _, err := ReadForwardedWrite(framesOf(frame[:len(frame)-1])); err != io.ErrUnexpectedEOF {
		t.Errorf("a part of a write: %v", err)
	}
	for _, want := range someResults {
		if got, err := ReadForwardedResult(framesOf(want.AppendFrame(nil))); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, %v; want %+v", got, err, want)
		}
	}
}

func FuzzWriteFrames(f *testing.F) {
	f.Add((&ForwardedWrite{Key: []byte("k"), Value: []byte("v"), IdempotencyKey: "i"}).AppendFrame(nil))
	f.Add(someResults[0].AppendFrame(nil))
	f.Add((&ForwardedResult{Err: wire.Errorf("new", "")}).AppendFrame(nil))
	f.Fuzz(func(t *testing.T, frame []byte) {
		if write, err := ReadForwardedWrite(framesOf(frame)); err == nil {
			if again, err := ReadForwardedWrite(framesOf(write.AppendFrame(nil))); err != nil || !reflect.DeepEqual(again, write) {
				t.Errorf("%+v became %+v, %v", write, again, err)
			}
		}
		if result, err := ReadForwardedResult(framesOf(frame)); err == nil && result.Err != nil {
			if _, known := wire.Codes[result.Err.Code]; !known {
				t.Errorf("the code %q has no outcome", result.Err.Code)
			}
		}
	})
}
