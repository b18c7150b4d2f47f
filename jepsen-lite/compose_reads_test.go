//go:build integration

package jepsenlite

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"
)

const (
	readsAtOnce = 200
	readGoal    = 5 * time.Millisecond // of the median, on a quiet machine
	// Limit for the test. Replicas that wait for the leader's next message take 100 to 200 ms.
	readLimit = 60 * time.Millisecond
)

// readsAreFastAfterWrites reads immediately after each write, through HAProxy, which sends two of
// three reads to followers.
func readsAreFastAfterWrites(ctx context.Context, t *testing.T, d *deployment) {
	var took []time.Duration
	for i := range readsAtOnce {
		key, value := keyOf(uint32(i%3), "at-once:"), fmt.Sprint(i)
		_, err := d.kv.Put(ctx, key, []byte(value))
		check(t, err)
		start := time.Now()
		read, err := d.kv.Get(ctx, key)
		took = append(took, time.Since(start))
		check(t, err)
		if string(read.Value) != value {
			t.Fatalf("%q reads %q, want %q", key, read.Value, value)
		}
	}
	slices.Sort(took)
	median, p99 := took[len(took)/2], took[len(took)*99/100]
	t.Logf("%d reads, each right after a write of its key: median %s, p99 %s; the goal is a median below %s", len(took), median.Round(10*time.Microsecond), p99.Round(10*time.Microsecond), readGoal)
	if median > readLimit {
		t.Errorf("the median is %s, want at most %s", median, readLimit)
	}
}
