package controller

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

func defaultTimeouts(_ int, cfg *Config) {
	t, defaults := &cfg.Tuning, DefaultTuning()
	t.HeartbeatTimeout, t.ElectionTimeout = defaults.HeartbeatTimeout, defaults.ElectionTimeout
	t.LeaderLeaseTimeout, t.CommitTimeout = defaults.LeaderLeaseTimeout, defaults.CommitTimeout
}

// settledShard returns a shard that n0 has led for a while, with its term.
func settledShard(t *testing.T, voters int, change func(int, *Config)) (*linkedShard, uint64) {
	s := newLinkedShard(t, voters, change)
	s.lead(0)
	s.mustPut("k", "v")
	s.allSee("k", "v")
	time.Sleep(time.Second)
	return s, s.nodes[0].raft().CurrentTerm()
}

// wantSuccessor fails unless the next term gets another leader than n0 within the limit.
func (s *linkedShard) wantSuccessor(term uint64, limit time.Duration) (next int) {
	s.t.Helper()
	began := time.Now()
	next = s.leader(0)
	if took, now := time.Since(began), s.nodes[next].raft().CurrentTerm(); took > limit || now != term+1 {
		s.t.Errorf("n%d leads after %v in term %d, want at most %v and term %d", next, took, now, limit, term+1)
	}
	return next
}

func TestDeadLeaderIsReplacedAtOnce(t *testing.T) {
	for _, test := range []struct{ voters, alsoDead int }{{3, 0}, {5, 0}, {5, 1}, {7, 2}} {
		memnet.Run(t, fmt.Sprintf("%+v", test), func(t *testing.T) {
			s, term := settledShard(t, test.voters, defaultTimeouts)
			for i := test.alsoDead; i >= 0; i-- {
				s.stop(i)
			}
			s.wantSuccessor(term, 20*time.Millisecond)
		})
	}
}

func TestLeaderWhoseAddressVanishesIsReplacedSoon(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var hasVanished atomic.Bool
		s, term := settledShard(t, 3, func(i int, cfg *Config) {
			defaultTimeouts(i, cfg)
			dial, leaderAddress := cfg.Dial, cfg.Members[0].PeerAddress
			cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) {
				if address == leaderAddress && hasVanished.Load() {
					<-ctx.Done()
					return nil, ctx.Err()
				}
				return dial(ctx, address)
			}
		})
		hasVanished.Store(true)
		s.stop(0)
		s.wantSuccessor(term, 150*time.Millisecond)
	})
}

func TestFrozenLeaderIsReplacedAfterOneTimeout(t *testing.T) {
	for _, voters := range []int{3, 5} {
		memnet.Run(t, fmt.Sprint(voters), func(t *testing.T) {
			s, term := settledShard(t, voters, defaultTimeouts)
			s.mustPut("k", "last")
			for i := 1; i < voters; i++ {
				s.links[0][i].hold(forward)
				s.links[i][0].hold(forward)
			}
			s.wantSuccessor(term, 1020*time.Millisecond)
		})
	}
}

func TestVoterWithTheBestLogIsElected(t *testing.T) {
	for behind := 1; behind <= 2; behind++ {
		memnet.Run(t, fmt.Sprint(behind), func(t *testing.T) {
			s, term := settledShard(t, 3, defaultTimeouts)
			s.links[0][behind].cut()
			s.mustPut("k", "last")
			s.stop(0)
			if next := s.wantSuccessor(term, 100*time.Millisecond); next == behind {
				t.Errorf("n%d leads without the last entry", next)
			}
		})
	}
}

func TestVoterYieldsToABetterVoterThatAsks(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, term := settledShard(t, 3, defaultTimeouts)
		s.mustPut("k", "last")
		for i := 1; i <= 2; i++ {
			s.links[0][i].hold(forward)
			s.links[i][0].hold(forward)
			s.links[i][3-i].hold(forward) // until both voters suspect the leader and have been asked
		}
		better := controlFrame{kind: controlSuspicion, term: term, answer: suspectsAndFit, logTerm: term, index: 1000}
		for began := time.Now(); time.Since(began) < 1200*time.Millisecond; time.Sleep(10 * time.Millisecond) {
			for i := 1; i <= 2; i++ {
				s.nodes[i].failover.answer(better, "another")
				if s.nodes[i].raft().CurrentTerm() != term {
					t.Fatalf("n%d has started an election after %v", i, time.Since(began))
				}
				if time.Since(began) > 1050*time.Millisecond {
					s.links[i][3-i].release(forward)
				}
			}
		}
		s.wantSuccessor(term, 200*time.Millisecond)
	})
}

func TestLeaderStaysUnlessAMajorityLosesIt(t *testing.T) {
	for name, test := range map[string]struct {
		voters int
		fault  func(*linkedShard)
	}{
		"one link breaks":     {3, func(s *linkedShard) { s.cutBoth(0, 1) }},
		"another link breaks": {3, func(s *linkedShard) { s.cutBoth(0, 2) }},
		"two of four break":   {5, func(s *linkedShard) { s.cutBoth(0, 1, 2) }},
		"all connections are reset again and again": {3, func(s *linkedShard) {
			for range 50 {
				s.eachLink((*link).cut)
				s.heal()
				time.Sleep(70 * time.Millisecond)
			}
		}},
		"the leader answers late after a reset": {3, func(s *linkedShard) {
			s.eachLink((*link).cut)
			s.heal()
			for i := 1; i <= 2; i++ {
				s.links[0][i].hold(forward)
				s.links[i][0].hold(back)
			}
			time.Sleep(600 * time.Millisecond)
			s.heal()
		}},
		"one follower loses it after the other": {3, func(s *linkedShard) {
			for range 3 {
				for i := 1; i <= 2; i++ {
					s.cutBoth(0, i)
					time.Sleep(300 * time.Millisecond)
					s.heal()
					time.Sleep(300 * time.Millisecond)
				}
			}
		}},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			s, term := settledShard(t, test.voters, defaultTimeouts)
			test.fault(s)
			time.Sleep(10 * time.Second)
			for i, c := range s.nodes {
				if now := c.raft().CurrentTerm(); now != term {
					t.Errorf("n%d has gone from term %d to %d", i, term, now)
				}
			}
		})
	}
}

func TestFollowersOfAQuietShardApplyAWriteAtOnce(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, _ := settledShard(t, 3, defaultTimeouts)
		index := s.mustPut("k", "new").Receipt.Index
		time.Sleep(3 * time.Millisecond)
		for i, c := range s.nodes {
			if applied := c.View().Index(); applied < index {
				t.Errorf("n%d has applied entry %d, want %d", i, applied, index)
			}
		}
	})
}
