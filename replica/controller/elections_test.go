package controller

import (
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// TestSilentLeaderIsReplacedInTime: a new leader is elected soon after --heartbeat-timeout. With
// raft's own timers the median is 2.06 timeouts, and one election in four takes less than 1.75. So
// three of four within 1.75 are no coincidence. One may take longer, after a split vote.
func TestSilentLeaderIsReplacedInTime(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const timeout = 1500 * time.Millisecond
		s := newLinkedShard(t, 3, func(_ int, cfg *Config) {
			cfg.Tuning.HeartbeatTimeout, cfg.Tuning.ElectionTimeout, cfg.Tuning.LeaderLeaseTimeout = timeout, timeout, timeout
		})
		late := 0
		for round := range 4 {
			s.mustPut("k", string(rune('a'+round)))
			s.allSee("k", string(rune('a'+round)))
			old := s.leader()
			s.cutBoth(old, (old+1)%3, (old+2)%3)
			start := time.Now()
			next := s.leader(old)
			took := time.Since(start)
			t.Logf("after n%d was cut off, n%d led after %v", old, next, took)
			if took > timeout*7/4 {
				late++
			}
			s.heal()
		}
		if late > 1 {
			t.Errorf("%d of 4 elections took longer than %v", late, timeout*7/4)
		}
	})
}

func TestShardElectsSoonAfterAllReplicasWereDown(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 3, func(_ int, cfg *Config) {
			cfg.Tuning.HeartbeatTimeout, cfg.Tuning.ElectionTimeout, cfg.Tuning.LeaderLeaseTimeout = time.Hour, time.Hour, time.Hour
			cfg.Tuning.DiskStallTimeout = time.Hour // a slow disk must not spoil the only election
		})
		s.electFirst(0)
		s.mustPut("k", "v")
		s.stop(2)
		s.stop(1)
		s.stop(0)
		for i := range s.nodes {
			s.start(i)
		}
		s.allSee("k", "v")
	})
}
