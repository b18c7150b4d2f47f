package main

import (
	"slices"
	"testing"
)

func TestTablesKeepPairsAndSnapshots(t *testing.T) {
	pairOf := func(key, value string) pair { return pair(appendPair(nil, []byte(key), []byte(value))) }
	for name, pairs := range map[string]table{"map": newMapTable(), "tree": newTreeTable()} {
		first := []pair{pairOf("a", "1"), pairOf("b", "1")}
		pairs.put(slices.Values(first))
		frozen := pairs.frozen()
		keys := pairs.put(slices.Values([]pair{pairOf("a", "2"), pairOf("ca", "2")}))
		if p, found := pairs.get("a"); !found || p.value() != "2" || keys != 3 {
			t.Errorf("%s: a is %q, and there are %d keys", name, p, keys)
		}
		if got := slices.Sorted(frozen); !slices.Equal(got, first) {
			t.Errorf("%s: the snapshot has %q", name, got)
		}
	}
}
