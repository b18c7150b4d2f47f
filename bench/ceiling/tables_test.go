package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestTreeAgreesWithMap(t *testing.T) {
	tree, model, random := newTreeTable(), newMapTable(), rand.New(rand.NewPCG(1, 1))
	for round := range 100 {
		frozen, before := tree.frozen(), slices.Sorted(model.frozen())
		var pairs []pair
		for range 100 {
			pairs = append(pairs, pair(appendPair(nil, fmt.Append(nil, random.IntN(5000), "a"), fmt.Append(nil, round))))
		}
		if got, want := tree.put(slices.Values(pairs)), model.put(slices.Values(pairs)); got != want {
			t.Fatalf("round %d: %d keys, want %d", round, got, want)
		}
		if p, _ := tree.get(pairs[0].key()); p != pairs[0] {
			t.Fatalf("round %d: got %q, want %q", round, p, pairs[0])
		}
		if !slices.Equal(slices.Sorted(frozen), before) {
			t.Fatalf("round %d: a snapshot has changed", round)
		}
	}
}
