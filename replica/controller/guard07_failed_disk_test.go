package controller

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/replica/raftstore"
)

// fillDisk makes the disk of node i full: log writes fail, and a directory in place of the reserve
// file keeps probes from succeeding.
func (s *linkedShard) fillDisk(i int) {
	s.t.Helper()
	must(s.t, os.MkdirAll(filepath.Join(s.directories[i], "reserve.tmp", "in the way"), 0o700))
	s.logs[i].fail(syscall.ENOSPC)
}

func (s *linkedShard) freeDisk(i int) {
	s.t.Helper()
	s.logs[i].fail(nil)
	must(s.t, os.RemoveAll(filepath.Join(s.directories[i], "reserve.tmp")))
}

// TestG7FullDiskOnTheLeader: writes under way are unknown, another node leads, and this one refuses
// writes as not applied. When the disk has space again, the node recovers by itself.
func TestG7FullDiskOnTheLeader(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newLinkedShard(t, 3, nil)
		s.lead(0)
		s.allReady()
		s.mustPut("before", "1")

		s.fillDisk(0)
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		_, err := s.nodes[0].Propose(ctx, put("in flight", "1"))
		if !errors.Is(err, newError(wire.CodeUnknownOutcome, "")) {
			t.Fatalf("a write that met the full disk ended as %v, want unknown", err)
		}
		eventually(t, "the disk to count as full", func() bool { return s.nodes[0].Status().Disk == "full" })
		if reasons := strings.Join(s.nodes[0].NotReady(), ","); !strings.Contains(reasons, "disk full") {
			t.Fatalf("not ready because of %q", reasons)
		}
		next := s.leader(0)
		s.mustPutAt(next, "meanwhile", "2")
		_, err = s.nodes[0].Propose(ctx, put("refused", "1"))
		if e, ok := err.(*Error); !ok || e.Outcome() != wire.NotApplied {
			t.Fatalf("a write at the node with the full disk: %v, want a proof of not-applied", err)
		}
		if value, err := s.get(next, "before", wire.Linearizable); err != nil || value != "1" {
			t.Fatalf("read %q, %v", value, err)
		}
		s.freeDisk(0)
		s.allReady()
		s.allSee("meanwhile", "2")
		s.lead(0)
		s.mustPutAt(0, "after", "3")
	})
}

// TestG7FullDiskIsNamedInRefusal: while the node still leads, it refuses writes with the code
// disk-full.
func TestG7FullDiskIsNamedInRefusal(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := shardWithoutElections(t)
		s.nodes[1].StartDraining() // unfit to take over
		s.nodes[2].StartDraining()
		s.fillDisk(0)
		_ = s.nodes[0].disk.Watch(func() error { return syscall.ENOSPC })
		_, err := s.nodes[0].Propose(context.Background(), put("k", "v"))
		if e, ok := err.(*Error); !ok || e.Code != wire.CodeDiskFull || e.Outcome() != wire.NotApplied {
			t.Fatalf("got %v", err)
		}
		s.freeDisk(0)
		eventually(t, "the disk to be fine", func() bool { return s.nodes[0].disk.State() == raftstore.DiskOK })
		s.mustPutAt(0, "k", "v")
	})
}

// TestG7FullDiskHandsOver: a leader that knows that its disk is full hands over, even if no other
// node would start an election.
func TestG7FullDiskHandsOver(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := shardWithoutElections(t)
		s.fillDisk(0)
		_ = s.nodes[0].disk.Watch(func() error { return syscall.ENOSPC })
		s.mustPutAt(s.leader(0), "k", "v")
		s.freeDisk(0)
		s.allReady()
	})
}

// TestG7FullDiskIsNotElected: a node that can't store entries must not win elections, though it can
// still vote.
func TestG7FullDiskIsNotElected(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newLinkedShard(t, 3, func(i int, cfg *Config) {
			if i != 0 {
				neverElects(cfg)
			}
		})
		s.lead(0)
		s.allReady()
		s.nodes[1].StartDraining() // unfit to take over
		s.nodes[2].StartDraining()
		voter := s.nodes[1].raft()
		term := voter.CurrentTerm()
		s.fillDisk(0)
		s.nodes[0].Start(put("k", "v"))
		eventually(t, "the disk to count as full", func() bool { return s.nodes[0].disk.State() == raftstore.DiskFull })
		eventually(t, "n0 to lead no more", func() bool { return s.nodes[0].Status().Role != "leader" })
		eventually(t, "n0 to campaign", func() bool { return s.nodes[0].Status().Role == "candidate" })
		// a campaign takes one to two of them
		deadline := time.Now().Add(6 * fastTuning().ElectionTimeout)
		for time.Now().Before(deadline) {
			if s.nodes[0].Status().Role == "leader" || voter.CurrentTerm() != term {
				t.Fatalf("n0 is %s, n1 went from term %d to %d: the full disk campaigns",
					s.nodes[0].Status().Role, term, voter.CurrentTerm())
			}
			time.Sleep(2 * time.Millisecond)
		}
		s.freeDisk(0)
		eventually(t, "n0 to lead again", s.nodes[0].Leading)
		s.mustPutAt(0, "k", "again")
	})
}

// TestG7VoteWriteIsHeld: a vote that can not be stored is not answered until it can. Raft would
// panic.
func TestG7VoteWriteIsHeld(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := shardWithoutElections(t)
		s.votes[1].fail(syscall.ENOSPC)
		follower := s.nodes[1].raft()
		term := follower.CurrentTerm() + 1
		answered := make(chan error, 1)
		var response raft.RequestVoteResponse
		fakePeer := s.fakePeer(2)
		go func() {
			answered <- fakePeer.RequestVote("n1", "n1", &raft.RequestVoteRequest{RPCHeader: s.header(2), Term: term,
				LastLogIndex: 1 << 40, LastLogTerm: term - 1, LeadershipTransfer: true}, &response)
		}()
		eventually(t, "the failed write to be noticed", func() bool {
			return s.nodes[1].disk.State() == raftstore.DiskFull
		})
		select {
		case err := <-answered:
			t.Fatalf("answered %+v, %v before the vote was stored", response, err)
		default:
		}
		s.votes[1].fail(nil)
		must(t, <-answered)
		if !response.Granted || response.Term != term {
			t.Fatalf("answered %+v, want the vote in term %d", response, term)
		}
		if stored, err := s.nodes[1].stores.Votes.GetUint64(keyVoteTerm); err != nil || stored != term {
			t.Fatalf("the stored vote is of term %d, %v; given in %d", stored, err, term)
		}
	})
}

// TestG7EndsWhileATermIsHeld: a node can be closed while raft waits until the disk takes a term. If
// raft got the error it would panic.
func TestG7EndsWhileATermIsHeld(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := shardWithoutElections(t)
		s.votes[1].fail(syscall.EIO)
		term, fakePeer := s.nodes[1].raft().CurrentTerm()+1, s.fakePeer(2)
		asked := make(chan struct{})
		go func() { // ends with the node
			defer close(asked)
			var response raft.RequestVoteResponse
			err := fakePeer.RequestVote("n1", "n1", &raft.RequestVoteRequest{
				RPCHeader:          s.header(2),
				Term:               term,
				LastLogIndex:       1 << 40,
				LastLogTerm:        term - 1,
				LeadershipTransfer: true,
			}, &response)
			if err == nil && (response.Granted || response.Term >= term) {
				t.Errorf("answered %+v without having stored term %d", response, term)
			}
		}()
		eventually(t, "the failed write to be noticed", func() bool {
			return s.nodes[1].disk.State() == raftstore.DiskFull
		})
		s.stop(1)
		<-asked
	})
}

// TestG7EndsWhileATaskWaitsForRaft: a node can be closed while one of its tasks waits for raft's
// main loop, which waits until the disk takes a term.
func TestG7EndsWhileATaskWaitsForRaft(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := shardWithoutElections(t)
		c := s.nodes[1]
		s.votes[1].fail(syscall.EIO)
		c.life.tasks.Go(func() {
			instance, term := c.guard.Instance(), c.raft().CurrentTerm()+1
			instance.Deliver(c.ctx, s.heartbeat(2, term))
			instance.StartElection(c.ctx, term, "n2", func() bool { return true })
		})
		eventually(t, "the failed write to be noticed", func() bool { return c.disk.State() == raftstore.DiskFull })
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		must(t, c.Close(ctx))
	})
}

// TestG7StalledDiskOnTheLeader: raft's heartbeats need no disk, so such a leader would stay leader.
// Here it stops sending, the others elect and serve, and it recovers by itself.
func TestG7StalledDiskOnTheLeader(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newLinkedShard(t, 3, func(_ int, cfg *Config) { cfg.Tuning.ProposalTimeout = time.Minute })
		s.lead(0)
		s.allReady()
		s.mustPut("before", "1")

		s.logs[0].hold()
		hanging := s.nodes[0].Start(put("hanging", "1"))
		eventually(t, "the disk to count as stalled", func() bool {
			return s.nodes[0].disk.State() == raftstore.DiskStalled
		})
		if reasons := strings.Join(s.nodes[0].NotReady(), ","); !strings.Contains(reasons, "disk stalled") {
			t.Fatalf("not ready because of %q", reasons)
		}
		next := s.leader(0)
		s.mustPutAt(next, "meanwhile", "2")
		if value, err := s.get(3-next, "meanwhile", wire.Linearizable); err != nil || value != "2" {
			// the third node
			t.Fatalf("read %q, %v", value, err)
		}
		if value, err := s.get(0, "before", wire.Linearizable); err == nil {
			t.Fatalf("the stalled leader answered a linearizable read with %q", value)
		}
		_, err := s.nodes[0].Propose(context.Background(), put("refused", "1"))
		if e, ok := err.(*Error); !ok || e.Outcome() != wire.NotApplied {
			t.Fatalf("a write at the stalled node: %v, want a proof of not-applied", err)
		}
		eventually(t, "the hanging write to end, long before its deadline", func() bool {
			return len(hanging.done) == 1
		})
		if _, err := hanging.Wait(context.Background()); err == nil || err.(*Error).Outcome() != wire.Unknown {
			t.Fatalf("the hanging write ended as %v, want unknown", err)
		}
		s.logs[0].release()
		s.allReady()
		s.allSee("meanwhile", "2")
		s.lead(0)
		s.mustPutAt(0, "after", "3")
	})
}

// TestG7StalledDiskIsSilent: a node whose log write hangs sends nothing.
func TestG7StalledDiskIsSilent(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newLinkedShard(t, 3, nil)
		s.lead(0)
		s.allReady()
		s.logs[0].hold()
		s.nodes[0].Start(put("hanging", "1"))
		eventually(t, "the disk to count as stalled", func() bool {
			return s.nodes[0].disk.State() == raftstore.DiskStalled
		})
		sent := func() uint64 {
			return s.links[0][1].moved[forward].Load() + s.links[0][2].moved[forward].Load()
		}
		quiet, since := sent(), time.Now()
		eventually(t, "silence", func() bool { // what was under way at that moment still goes out
			if now := sent(); now != quiet {
				quiet, since = now, time.Now()
			}
			return time.Since(since) > 2*fastTuning().HeartbeatTimeout
		})
		s.leader(0)
		for n := range 20 {
			s.mustPutAt(s.leader(0), "k", string(rune('a'+n)))
		}
		if now := sent(); now != quiet {
			t.Fatalf("the stalled node sent %d bytes", now-quiet)
		}
		s.logs[0].release()
		s.allReady()
	})
}

// TestG7NoPreVoteIfVoteCannotBeStored: a node refuses pre-votes while its disk is stalled or fails.
// On a full disk the reserve has space for the vote, so it grants them.
func TestG7NoPreVoteIfVoteCannotBeStored(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 3, func(_ int, cfg *Config) {
			neverElects(cfg) // so that nobody leads
			cfg.Tuning.DiskProbeInterval = time.Hour
		})
		eventually(t, "raft to run everywhere", func() bool {
			return s.nodes[0].raft() != nil && s.nodes[1].raft() != nil && s.nodes[2].raft() != nil
		})
		disk, candidate := s.nodes[0].disk, s.fakePeer(1)
		granted := func() bool {
			var answer raft.RequestPreVoteResponse
			err := candidate.RequestPreVote(raft.ServerID(s.members[0].ID), raft.ServerAddress(s.members[0].ID),
				&raft.RequestPreVoteRequest{
					RPCHeader:    s.header(1),
					Term:         2,
					LastLogIndex: 1000,
					LastLogTerm:  1,
				}, &answer)
			return err == nil && answer.Granted
		}
		if !granted() {
			t.Fatal("a node that is well grants no pre-vote")
		}
		release, written := make(chan struct{}), make(chan error)
		// ends with release
		go func() {
			written <- disk.Watch(func() error {
				<-release
				return nil
			})
		}()
		eventually(t, "the disk to count as stalled", func() bool { return disk.State() == raftstore.DiskStalled })
		if granted() {
			t.Error("on a stalled disk a pre-vote was granted")
		}
		close(release)
		<-written
		for _, c := range []struct {
			failure error
			want    bool
		}{{syscall.ENOSPC, true}, {syscall.EIO, false}} {
			_ = disk.Watch(func() error { return c.failure })
			if granted() != c.want {
				t.Errorf("on a disk with %v: granted %v", c.failure, !c.want)
			}
		}
	})
}
