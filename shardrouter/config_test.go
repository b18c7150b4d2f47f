package shardrouter

import (
	"testing"
	"time"
)

func TestReadHasTimeForASecondReplica(t *testing.T) {
	for request, want := range map[time.Duration]time.Duration{0: 3 * time.Second, 2 * time.Second: time.Second} {
		if got := (Config{RequestTimeout: request}).WithDefaults().ReadAttempt; got != want {
			t.Errorf("request timeout %v: an attempt may take %v, want %v", request, got, want)
		}
	}
}
