package trial

import (
	"context"
	"errors"
	"testing"
	"time"
)

// TestReloadWaitsForANewWorker checks that a reload is not finished while the old worker or none
// replies.
func TestReloadWaitsForANewWorker(t *testing.T) {
	asked, answers := 0, []string{"8", "8", "", "9"}
	worker := func(context.Context) (string, error) {
		a := answers[0]
		if len(answers) > 1 {
			answers = answers[1:]
		}
		if a == "" {
			return "", errors.New("nobody listens")
		}
		return a, nil
	}
	ask := func(context.Context) error {
		asked++
		return nil
	}
	proof, err := reloaded(t.Context(), ask, worker)
	if err != nil || proof != "HAProxy's worker is process 9, was 8" || asked != 1 {
		t.Errorf("%q, %v, asked %d times", proof, err, asked)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if proof, err := reloaded(ctx, ask, worker); err == nil {
		t.Errorf("the same worker: %q", proof)
	}
	refused := errors.New("no such process")
	if _, err := reloaded(t.Context(), func(context.Context) error { return refused },
		worker); !errors.Is(err, refused) {
		t.Error(err)
	}
}
