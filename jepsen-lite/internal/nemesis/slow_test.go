package nemesis

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/jepsen-lite/internal/netns"
)

func TestSlowNodeIsPausedMostOfTheTime(t *testing.T) {
	target, _ := fakeCluster(false)
	s, err := slow(leader)(t.Context(), target, Injection{Shard: 1})
	if err != nil {
		t.Fatal(err)
	}
	wait(3*(stoppedFor+runsFor), nil)
	proof, err := s.Heal(t.Context())
	if err != nil || !strings.Contains(proof, "stood still for") {
		t.Errorf("%q, %v", proof, err)
	}
}

// TestSlowUsesThrottle checks that slow pauses no node if the target has a Throttle, and returns
// the proof of that.
func TestSlowUsesThrottle(t *testing.T) {
	for silent, want := range map[bool]error{false: nil, true: ErrNoProof} {
		target, all := fakeCluster(false)
		target.Throttle = func(_ context.Context, member string) (NetworkFault, error) {
			w := &fakeNetwork{all: all, silent: silent}
			w.note("throttle", []netns.Link{{From: member}})
			return w, nil
		}
		_, proof, err := fault(t, slowness()[1], target)
		if !errors.Is(err, want) || proof == "" || strings.Join(all[1].calls, " ") != "throttle" {
			t.Errorf("proof %q, %v; to the leader it did %v", proof, err, all[1].calls)
		}
	}
}
