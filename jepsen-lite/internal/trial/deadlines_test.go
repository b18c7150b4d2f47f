package trial

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	kvnetwork "github.com/kvorum/kvorum/internal/network"
)

func TestPhasesEndInTime(t *testing.T) {
	for _, c := range []struct {
		interruptAt, want time.Duration
		cause             error
	}{
		{time.Hour, 3 * time.Minute, errOvertime},
		{time.Second, 11 * time.Second, errInterrupted},
	} {
		synctest.Test(t, func(t *testing.T) {
			start, l := time.Now(), defaultLimits()
			ctx, interrupt := context.WithTimeout(t.Context(), c.interruptAt)
			defer interrupt()
			phase, cancel := l.begin(ctx, time.Minute)
			defer cancel()
			for i, ctx := range []context.Context{phase.cluster, phase.cleanup, phase.check, phase.report} {
				<-ctx.Done()
				if took := time.Since(start) + l.lateReturn; took >= c.want || context.Cause(ctx) != c.cause {
					t.Errorf("phase %d ends after %s with %q, want less than %s and %q",
						i, took, context.Cause(ctx), c.want, c.cause)
				}
			}
		})
	}
}

func TestFinalReadEndsAtSilentNode(t *testing.T) {
	silent, err := kvnetwork.Listen(t.Context(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	c := &clients{
		rec:       NewRecorder(),
		config:    Config{limits: limits{recovery: 10 * time.Millisecond}},
		registers: slices.Repeat([]string{"a"}, 10_000),
	}
	var r Result
	if r.succeeded(t.Context(), "the final read",
		c.readAll(t.Context(), []string{"http://" + silent.Addr().String()})) || len(r.Findings) != 1 {
		t.Errorf("findings: %q", r.Findings)
	}
}
