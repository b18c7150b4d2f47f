package controller

import (
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// The leader fails while it removes one of four voters, which is the only one that it reaches.
// Found by seed 25556.
func TestG26ThreeOfFourElectALeaderDuringARemoval(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newLinkedShard(t, 4, nil)
		s.lead(0)
		s.mustPut("k", "first")
		s.allSee("k", "first")
		s.links[0][1].cut()
		s.links[0][2].cut()
		s.nodes[0].raft().RemoveServer("n3", 0, 0)
		time.Sleep(20 * time.Millisecond) // virtual time, in which the entry could reach n3
		s.stop(0)
		s.leader(0)
		s.mustPut("k", "last")
	})
}

func TestG26MemberLearnsOfItsCommittedRemoval(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newLinkedShard(t, 4, nil)
		s.lead(0)
		s.mustPut("k", "first")
		s.allSee("k", "first")
		must(t, s.nodes[0].raft().RemoveServer("n3", 0, 0).Error())
		eventually(t, "n3 has the entry", func() bool { return len(s.knownMembers(3)) == 3 })
	})
}
