package controller

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestTickGetsItsTimeOnlyBetweenTheLastEntryAndNow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var pr proposer
		last := pr.entryTime([]*Proposal{{}})
		time.Sleep(10 * time.Millisecond)
		now := WallClock()
		for _, test := range []struct {
			name  string
			batch []*Proposal
			want  uint64
		}{
			{"between", []*Proposal{{tickTime: last + 5}}, last + 5},
			{"before the last entry", []*Proposal{{tickTime: last - 1}}, now},
			{"in the future", []*Proposal{{tickTime: now + 1}}, now},
			{"with another write", []*Proposal{{tickTime: last + 5}, {}}, now},
		} {
			pr.lastTime = last
			wanted := test.batch[0].tickTime
			got := pr.entryTime(test.batch)
			if isConfirmed := test.batch[0].tickTime != 0; got != test.want || isConfirmed != (got == wanted) {
				t.Errorf("%s: time %d, confirmed %t; want %d", test.name, got, isConfirmed, test.want)
			}
		}
	})
}
