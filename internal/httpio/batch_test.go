package httpio

import "testing"

// A write can stay in the queue of a leader after its request has ended. The queue counts only its
// key and value, so they must not keep the whole body alive.
func TestWriteOfABatchSharesNoMemoryWithTheBody(t *testing.T) {
	for text, value := range map[string]string{`{"op":"put","key":"k","value":"v"}`: "v", `{"op":"delete","key":"k"}`: ""} {
		line := []byte(text)
		item := parseBatchLine(line, 1)
		clear(line)
		if got := item.Request; item.Err != nil || string(got.Key) != "k" || string(got.Value) != value {
			t.Errorf("%s: key %q, value %q, %v", text, got.Key, got.Value, item.Err)
		}
	}
}
