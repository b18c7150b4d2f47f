package controller

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// These tests are for the rules W1 to W6 of ../README.md.

// setVotes gives replicas a vote or takes it away, one after the other. n0 must lead.
func (s *testShard) setVotes(votes bool, replicas ...int) {
	s.t.Helper()
	for _, i := range replicas {
		r, id := s.nodes[0].raft(), s.members[i].ID
		if votes {
			must(s.t, r.AddVoter(raft.ServerID(id), raft.ServerAddress(id), 0, 0).Error())
		} else {
			must(s.t, r.DemoteVoter(raft.ServerID(id), 0, 0).Error())
		}
	}
}

// shardWithVoters has ready replicas that know their members, and begin no election. The first
// leads, the next ones vote, the rest do not. Each has read x=1, so its connections are open.
func shardWithVoters(t *testing.T, voters, replicas int) *linkedShard {
	s := newLinkedShard(t, replicas, func(_ int, cfg *Config) { neverElects(cfg) })
	s.electFirst(0)
	for i := voters; i < replicas; i++ {
		s.setVotes(false, i)
	}
	s.mustPut("x", "1")
	s.allSee("x", "1")
	s.allReady()
	for i := range replicas {
		s.mustRead(i, "1")
	}
	return s
}

func (s *testShard) mustRead(i int, want string) {
	s.t.Helper()
	if got, err := s.get(i, "x", wire.Linearizable); err != nil || got != want {
		s.t.Errorf("n%d read %q, %v; want %q", i, got, err, want)
	}
}

func (s *testShard) mustNotRead(replicas ...int) {
	s.t.Helper()
	for _, i := range replicas {
		if got, err := s.get(i, "x", wire.Linearizable); err == nil {
			s.t.Errorf("n%d read %q without a majority", i, got)
		}
	}
}

// depose cuts n0 and its followers off from the rest, of which the first then leads and writes x=2.
// n0 still takes itself for the leader.
func (s *linkedShard) depose(followers, rest []int) {
	s.t.Helper()
	for _, i := range append(followers, 0) {
		s.cutBoth(i, rest...)
	}
	id := s.members[rest[0]].ID
	must(s.t, s.fakePeer(0).TimeoutNow(raft.ServerID(id), raft.ServerAddress(id),
		&raft.TimeoutNowRequest{RPCHeader: s.header(0)}, &raft.TimeoutNowResponse{}))
	s.mustPutAt(rest[0], "x", "2")
	if !s.nodes[0].Leading() {
		s.t.Fatal("n0 knows that it is deposed: nothing to see")
	}
}

func TestReadTakesOneRoundTrip(t *testing.T) {
	const roundTrip = 60 * time.Millisecond
	for _, voters := range []int{3, 5} {
		memnet.Run(t, fmt.Sprint(voters, " voters"), func(t *testing.T) {
			s := newDistantShard(t, voters+1, roundTrip, time.Millisecond)
			s.setVotes(false, voters)
			s.allReady()
			stop, done := writeBeside(s.nodes[0], 1, 10*time.Millisecond, func(err error) { t.Error(err) })
			for role, i := range map[string]int{"leader": 0, "follower": 1, "non-voter": voters} {
				median := latencies(t, func() error {
					_, err := s.get(i, "x", wire.Linearizable)
					return err
				}).median()
				if limit := roundTrip + roundTrip/10; median > limit {
					t.Errorf("at a %s the median is %v, want at most %v", role, median, limit)
				}
			}
			close(stop)
			done.Wait()
		})
	}
}

// TestDeposedLeaderAndMinorityReadNothing (W1, W3): they have all been witnesses for each other a
// moment ago. The other voters cannot be reached.
func TestDeposedLeaderAndMinorityReadNothing(t *testing.T) {
	for name, c := range map[string]struct {
		voters          int
		followers, rest []int
	}{
		"two non-voters":     {3, []int{3, 4}, []int{1, 2}},
		"one voter of five":  {5, []int{1}, []int{2, 3, 4}},
		"a voter, non-voter": {5, []int{1, 5}, []int{2, 3, 4}},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			s := shardWithVoters(t, c.voters, 1+len(c.followers)+len(c.rest))
			s.depose(c.followers, c.rest)
			s.mustNotRead(append(c.followers, 0)...)
		})
	}
}

// TestVoterOfALaterTermIsNoWitness (W3): a non-voter still follows the deposed leader, and reaches
// the voters that have elected the next one.
func TestVoterOfALaterTermIsNoWitness(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := shardWithVoters(t, 3, 4)
		s.depose([]int{3}, []int{1, 2})
		s.links[3][1].heal()
		s.links[3][2].heal()
		s.mustNotRead(3)
	})
}

// TestAskerOfALaterTermIsNoWitness (W4): a follower has looked up its leader, and then voted for
// the next one.
func TestAskerOfALaterTermIsNoWitness(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := shardWithVoters(t, 3, 3)
		s.depose(nil, []int{2, 1})
		s.links[1][0].heal()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		asker := s.nodes[1]
		if reply := asker.readIndex.askLeader(ctx, "n0", asker.raft().CurrentTerm()); reply.index != 0 {
			t.Errorf("the deposed leader has confirmed %+v", reply)
		}
	})
}

// TestMajorityOfFormerVotersReadsNothing (W5): n1 has missed two promotions. With the leader it
// is a majority of the three voters that it knows, but not of the five.
func TestMajorityOfFormerVotersReadsNothing(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := shardWithVoters(t, 3, 5)
		s.links[0][1].cut()
		s.setVotes(true, 3, 4)
		for _, i := range []int{2, 3, 4} {
			eventually(t, "the others to know the voters", func() bool {
				return len(s.nodes[i].View().Configuration().Voters) == 5
			})
		}
		s.depose([]int{1}, []int{2, 3, 4})
		s.links[1][0].heal()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if point, err := s.nodes[1].readIndex.followerRound(ctx); err == nil {
			t.Errorf("two voters of five have confirmed %+v", point)
		}
	})
}

// TestLeaderCountsWhileVotersChange (W5): what it has applied may be several changes behind.
func TestLeaderCountsWhileVotersChange(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := shardWithVoters(t, 3, 4)
		leader := s.nodes[0]
		request := controlFrame{term: leader.raft().CurrentTerm(), index: leader.View().Configuration().Index}
		if _, mayCount := leader.readIndex.pointForAsker(request, "n1"); !mayCount {
			t.Error("a follower with the leader's term and voters may not count")
		}
		s.cutBoth(0, 1, 2, 3)
		leader.raft().AddVoter("n3", "n3", 0, 0)
		eventually(t, "the change to be in the log", func() bool { return s.knownMembers(0)[3].Suffrage == raft.Voter })
		if _, mayCount := leader.readIndex.pointForAsker(request, "n1"); mayCount {
			t.Error("a follower may count among other voters than the leader's newest")
		}
	})
}

// TestReplicaThatReachesOnlyTheLeaderReads (W6), whether its other connections fail or are silent.
func TestReplicaThatReachesOnlyTheLeaderReads(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := shardWithVoters(t, 5, 6)
		s.cutBoth(1, 2, 3, 4)
		for voter := 1; voter < 5; voter++ {
			s.links[5][voter].hold(back)
		}
		s.mustPut("x", "2")
		for _, i := range []int{1, 5} {
			within(t, 50*time.Millisecond, "the read", func() { s.mustRead(i, "2") })
		}
	})
}

// TestRemovedReplicaIsNotLeftToCount (W6): it may have applied its own removal, and so have the
// leader's configuration.
func TestRemovedReplicaIsNotLeftToCount(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		leader := shardWithVoters(t, 3, 3).nodes[0]
		request := controlFrame{term: leader.raft().CurrentTerm(), index: leader.View().Configuration().Index}
		if _, mayCount := leader.readIndex.pointForAsker(request, "n9"); mayCount {
			t.Error("a replica that gets no entries may count")
		}
	})
}
