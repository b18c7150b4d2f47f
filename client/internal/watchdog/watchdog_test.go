//go:build go1.25

package watchdog_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/client/internal/watchdog"
)

const limit = 3 * time.Second

func TestNoProgressCancelsTheContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancelCause(t.Context())
		dog := watchdog.New(limit, cancel)
		start := time.Now()
		for range 3 {
			dog.Start()
			time.Sleep(limit - time.Second)
		}
		if ctx.Err() != nil {
			t.Fatal("cancelled although there was progress")
		}
		<-ctx.Done()
		if took := time.Since(start); took != 2*(limit-time.Second)+limit {
			t.Errorf("cancelled after %v", took)
		}
		err := context.Cause(ctx)
		if !errors.Is(err, context.DeadlineExceeded) ||
			err.Error() != "no answer within 3s: context deadline exceeded" {
			t.Errorf("the cause is %v", err)
		}
	})
}

func TestStoppedWatchdogCancelsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancelCause(t.Context())
		defer cancel(nil)
		watchdog.New(limit, cancel) // never started
		watchdog.New(0, cancel).Start()
		stopped := watchdog.New(limit, cancel)
		stopped.Start()
		stopped.Stop()
		time.Sleep(time.Hour)
		if ctx.Err() != nil {
			t.Errorf("cancelled: %v", context.Cause(ctx))
		}
	})
}
