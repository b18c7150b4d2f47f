package kv

import (
	"testing"

	"github.com/kvorum/kvorum/store"
)

// TestConditionsForTheMachine: the condition for the state machine means the same as those of the
// headers, for a key at any revision. If there is none that does, it never holds.
func TestConditionsForTheMachine(t *testing.T) {
	sets := []*Tags{nil, {Any: true}, {Impossible: true}, {Revisions: []store.Revision{5}}, {Revisions: []store.Revision{5, 6}}}
	machine := func(condition store.Condition, revision, present store.Revision) bool {
		switch condition {
		case store.IfAbsent:
			return present == 0
		case store.IfPresent:
			return present != 0
		case store.IfRevision:
			return present == revision
		}
		return true
	}
	for _, match := range sets {
		for _, none := range sets {
			c := Conditions{Match: match, NoneMatch: none}
			condition, revision, single := c.ForStateMachine()
			for _, present := range []store.Revision{0, 5, 6, 7} {
				if got := machine(condition, revision, present); single && got != c.Hold(present) || !single && got {
					t.Errorf("If-Match %+v, If-None-Match %+v at %d: the state machine says %v (single %v), want %v", match, none, present, got, single, c.Hold(present))
				}
			}
		}
	}
}
