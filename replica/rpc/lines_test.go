package rpc

import (
	"bufio"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/kv"
)

// FuzzLines reads any reply as rows and as updates. A reply that is cut must not look complete.
func FuzzLines(f *testing.F) {
	for _, last := range []string{`{"complete":true}`, `{"complete":false}`, `{"change":{"slot":3}}`} {
		f.Add(`{"key":"k","value":"v","revision":1}` + "\n" + last + "\n")
	}
	f.Fuzz(func(t *testing.T, reply string) {
		memory := budget.New(8 << 20)
		open := func() *lineStream {
			s := &lineStream{lines: bufio.NewReaderSize(strings.NewReader(reply), 16), held: memory.Holder()}
			s.held.Take(lineStreamBytes)
			return s
		}
		var err error
		for rows, more := (remoteRows{open()}), true; more; {
			_, more, err = rows.Next()
		}
		if err == nil && !strings.Contains(reply, "true") {
			t.Error("the rows are complete without a last line")
		}
		queue := kv.NewWatchQueue(memory)
		receiveUpdates(open(), queue)
		updates, _ := queue.Wait(nil, 0)
		if updates[len(updates)-1].Err == nil || slices.Contains(updates, kv.WatchUpdate{}) {
			t.Errorf("updates: %+v", updates)
		}
	})
}
