package process

import (
	"errors"
	"testing"
)

func TestFreePortsDiffer(t *testing.T) {
	var one, other PortBlock
	seen := map[int]bool{}
	for range 6 {
		for _, b := range []*PortBlock{&one, &other} {
			ports, err := b.Take(40)
			if err != nil {
				t.Fatal(err)
			}
			for _, p := range ports {
				if seen[p] || p < lowestPort || p >= highestPort {
					t.Errorf("port %d: taken twice or out of range", p)
				}
				seen[p] = true
			}
		}
	}
	if err := errors.Join(one.Close(), other.Close()); err != nil {
		t.Error(err)
	}
}
