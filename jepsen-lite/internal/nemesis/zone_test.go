package nemesis

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
)

func TestZoneOfTheLeaderIsKilled(t *testing.T) {
	target, all := fakeCluster(false)
	target.Zones = map[string]string{"n1": "a", "n2": "a", "n3": "b"}
	s, _, err := fault(t, zoneLosses()[0], target)
	if err != nil || strings.Join(s.Victims, " ") != "n1 n2" || len(all[2].calls) > 0 {
		t.Errorf("victims %v, n3 got %v, %v", s.Victims, all[2].calls, err)
	}
}

func TestClusterThatDoesNotSurviveAZoneIsBroken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		target, all := fakeCluster(false)
		target.Zones = map[string]string{"n1": "a", "n2": "a", "n3": "b"}
		target.Leader = func(context.Context, int) (Node, error) { return all[1], nil }
		s, err := zoneLosses()[1].Inject(t.Context(), target, Injection{Draw: rand.New(rand.NewPCG(1, 1))})
		if !errors.Is(err, ErrBroken) || s == nil || len(target.Network.(*fakeNetwork).blocked) != 4 {
			t.Errorf("%+v, %v", s, err)
		}
	})
}
