package nemesis

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
)

// fakeGrower records its calls.
type fakeGrower struct {
	calls  []string
	broken error // of Whole
	stays  error // of Remove
}

func (g *fakeGrower) Split(context.Context, int) (string, error) {
	g.calls = append(g.calls, "split")
	return "a new shard", nil
}

func (g *fakeGrower) Wipe(_ context.Context, node string) error {
	g.calls = append(g.calls, "wipe "+node)
	return nil
}

func (g *fakeGrower) Whole(context.Context) error {
	g.calls = append(g.calls, "whole")
	return g.broken
}

func (g *fakeGrower) Drain(_ context.Context, node string) error {
	g.calls = append(g.calls, "drain "+node)
	return nil
}

func (g *fakeGrower) Remove(_ context.Context, node string) error {
	g.calls = append(g.calls, "remove "+node)
	return g.stays
}

func (g *fakeGrower) Moving(context.Context) (string, error) {
	g.calls = append(g.calls, "moving")
	return "a replica moves", nil
}

func (g *fakeGrower) HasReplicas(_ context.Context, node string) error {
	g.calls = append(g.calls, "replicas on "+node)
	return nil
}

func (g *fakeGrower) Routed(context.Context) (string, error) {
	g.calls = append(g.calls, "routed")
	return "HAProxy follows", nil
}

// TestNodeIsWipedOnlyAfterItsRemoval: otherwise a second fault could cost a shard its majority.
func TestNodeIsWipedOnlyAfterItsRemoval(t *testing.T) {
	target, _ := fakeCluster(false)
	target.Replicas = func(context.Context, int) ([]Node, error) { return target.Nodes[2:], nil }
	grower := &fakeGrower{}
	target.Grower = grower
	want := []string{
		"whole", "drain n3", "moving", "remove n3", "wipe n3", "moving", "replicas on n3", "whole", "routed",
	}
	if _, _, err := fault(t, grows()[2], target); err != nil || !slices.Equal(grower.calls, want) {
		t.Errorf("%v: %q", err, grower.calls)
	}
	grower.calls, grower.stays = nil, errors.New("it still has a replica")
	_, err := removeAndAdd(t.Context(), target, Injection{Draw: rand.New(rand.NewPCG(1, 1))})
	if !errors.Is(err, ErrBroken) || !slices.Equal(grower.calls, want[:4]) {
		t.Errorf("%v: %q", err, grower.calls)
	}
}

func TestSplitIsProvedAndWaitsForItsEnd(t *testing.T) {
	target, _ := fakeCluster(false)
	grower := &fakeGrower{}
	target.Grower = grower
	split := grows()[0]
	_, proof, err := fault(t, split, target)
	if err != nil || proof == "" || !slices.Equal(grower.calls, []string{"split", "whole", "routed"}) {
		t.Errorf("%q, %v: %v", proof, err, grower.calls)
	}
	grower.broken = errors.New("a replica is missing")
	if _, _, err := fault(t, split, target); !errors.Is(err, grower.broken) {
		t.Errorf("healed with %v", err)
	}
}

// TestDiskIsOnlyLostWhileAllReplicasAreThere: otherwise the shard could lose its majority for ever.
func TestDiskIsOnlyLostWhileAllReplicasAreThere(t *testing.T) {
	target, all := fakeCluster(false)
	grower := &fakeGrower{broken: errors.New("a replica is missing")}
	target.Grower = grower
	if s, err := loseDisk(t.Context(), target, Injection{Shard: 1}); s != nil || !errors.Is(err, grower.broken) {
		t.Errorf("%+v, %v", s, err)
	}
	for _, n := range all {
		if len(n.calls) > 0 {
			t.Errorf("to %s it did %v", n.id, n.calls)
		}
	}
}
