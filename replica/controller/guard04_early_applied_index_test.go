package controller

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// TestG4ReadWaitsForTheMachine: raft's applied index is ahead of the state machine, so a read that
// relied on it would return old data. Here the state machine of a follower is stopped between two
// entries.
func TestG4ReadWaitsForTheMachine(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newLinkedShard(t, 3, func(_ int, cfg *Config) {
			neverElects(cfg)
			cfg.Tuning.DiskStallTimeout, cfg.Tuning.ConfirmTimeout = time.Minute, time.Minute
		})
		machine := new(gate)
		defer machine.release()
		s.prepared = func(_ int, c *Controller) { c.raftConfig.FSM = gatedFSM{c.fsm, machine} }
		s.stop(1)
		s.start(1)
		s.electFirst(0)
		s.allReady()
		s.mustPut("x", "0")
		s.allSee("x", "0")
		follower := s.nodes[1]

		machine.hold()
		applied := s.mustPut("x", "2")
		r := follower.raft()
		eventually(t, "raft's applied index to run ahead", func() bool {
			return r.AppliedIndex() >= applied.Receipt.Index
		})
		if at := follower.View().Index(); at >= applied.Receipt.Index {
			t.Fatalf("the machine is at %d already", at)
		}
		type answer struct {
			value string
			err   error
		}
		answers := make(chan answer, 1)
		go func() {
			value, err := s.get(1, "x", wire.Linearizable)
			answers <- answer{value, err}
		}()
		select {
		case a := <-answers:
			t.Fatalf("read %q, %v while the machine had not applied x=2", a.value, a.err)
		case <-time.After(400 * time.Millisecond): // a round takes a millisecond
		}
		machine.release()
		if a := <-answers; a.err != nil || a.value != "2" {
			t.Fatalf("read %q, %v", a.value, a.err)
		}
	})
}

type gatedFSM struct {
	*fsm
	gate *gate
}

func (f gatedFSM) ApplyBatch(logs []*raft.Log) []any {
	_ = f.gate.pass()
	return f.fsm.ApplyBatch(logs)
}

// TestG4ConfigurationEntriesCount: entries without commands raise the applied index, too. Otherwise
// a read could wait for ever.
func TestG4ConfigurationEntriesCount(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newLinkedShard(t, 3, nil)
		s.lead(0)
		s.allReady()
		r := s.nodes[0].raft()
		// changes nothing, but is a configuration entry
		must(t, r.AddVoter("n1", "n1", 0, time.Second).Error())
		for i := range s.nodes {
			if _, err := s.get(i, "x", wire.Linearizable); err != nil {
				t.Fatalf("n%d: %v", i, err)
			}
			if at := s.nodes[i].View().Index(); at < r.CommitIndex() {
				t.Fatalf("n%d read at %d of %d", i, at, r.CommitIndex())
			}
		}
	})
}
