package raftguard

import (
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// Found by seed 51 in the build with all mutants.
func TestG25TransferPausesAfterFailedRead(t *testing.T) {
	const tooMany = 1000 // in a second
	for name, c := range map[string]struct {
		logError error
		damaged  string // a file of the snapshot; "": there is no snapshot
	}{
		"unreadable log":      {syscall.EMFILE, ""},
		"no snapshot":         {raft.ErrLogNotFound, ""},
		"damaged description": {raft.ErrLogNotFound, "*.sum"},
		"damaged state":       {raft.ErrLogNotFound, "state.bin"},
	} {
		t.Run(name, func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) {
				s, term, last := newFollower(t)
				if c.damaged != "" {
					last += 10
					s.mustInstall(term, last)
					s.damageSnapshot(c.damaged)
				}
				s.makeOnlyVoter(term, last)
				var reads atomic.Int64
				s.log.readError = func(index uint64) error {
					if index != last+1 || reads.Add(1) > tooMany { // a busy loop must end
						return nil
					}
					return c.logError
				}
				in := s.handle.Instance()
				in.Deliver(t.Context(), &raft.TimeoutNowRequest{RPCHeader: Header("n0")})
				<-in.Raft().LeaderCh()
				in.Raft().LeadershipTransferToServer("n0", "n0")
				time.Sleep(time.Second)
				if n := reads.Load(); n == 0 || n > tooMany {
					t.Errorf("%d reads in a second, want 1 to %d", n, tooMany)
				}
			})
		})
	}
}

func (s *follower) damageSnapshot(pattern string) {
	files, _ := filepath.Glob(filepath.Join(s.cfg.DataDir, "snapshots", "*", pattern))
	if len(files) != 1 {
		s.t.Fatalf("%s matches %v", pattern, files)
	}
	must(s.t, os.WriteFile(files[0], []byte("damaged"), 0o600))
}

// makeOnlyVoter commits an entry after last with which n2 can lead alone, and n0 is a learner.
func (s *follower) makeOnlyVoter(term, last uint64) {
	servers := []raft.Server{{ID: "n0", Address: "n0", Suffrage: raft.Nonvoter}, {ID: "n2", Address: "n2"}}
	entry := &raft.Log{
		Index: last + 1,
		Term:  term,
		Type:  raft.LogConfiguration,
		Data:  raft.EncodeConfiguration(raft.Configuration{Servers: servers}),
	}
	request := &raft.AppendEntriesRequest{
		RPCHeader:         Header("n0"),
		Term:              term,
		PrevLogEntry:      last,
		PrevLogTerm:       term,
		Entries:           []*raft.Log{entry},
		LeaderCommitIndex: last + 1,
	}
	must(s.t, s.peer.AppendEntries("n2", "n2", request, new(raft.AppendEntriesResponse)))
	synctest.Wait()
}
