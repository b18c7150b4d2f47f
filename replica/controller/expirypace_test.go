package controller

import (
	"fmt"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/store"
)

func TestExpiryPace(t *testing.T) {
	tick, write := []store.Command{{Kind: store.CommandTick}}, []store.Command{put("k", "v")}
	transaction := []store.Command{{Kind: store.CommandTransact, Transaction: &store.Transaction{Then: make([]store.Command, 64)}}}
	var pace expiryPace
	now := time.Now()
	for _, entry := range []struct {
		name     string
		after    time.Duration
		commands []store.Command
		want     uint64
	}{
		{"after a long time", time.Hour, write, 0},
		{"a write", 2 * time.Millisecond, write, 81},
		{"many writes at once", 0, make([]store.Command, 512), 512},
		{"a transaction", 0, transaction, 65},
		{"a tick between writes", expirePause, tick, 401},
		{"a tick while nobody writes", expirePause, tick, 0},
	} {
		now = now.Add(entry.after)
		if got := pace.next(now, entry.commands); got != entry.want {
			t.Errorf("%s: the limit is %d, want %d", entry.name, got, entry.want)
		}
	}
}

// TestWritesRemoveFewOverdueRows, unless a member may not be able to read the limit.
func TestWritesRemoveFewOverdueRows(t *testing.T) {
	for name, hasUnknownMember := range map[string]bool{"all read it": false, "a learner does not answer": true} {
		memnet.Run(t, name, func(t *testing.T) {
			s := newTestShard(t, 3, nil)
			c := s.nodes[s.leader()]
			if hasUnknownMember {
				if err := c.ChangeMember(t.Context(), AddLearner, "n8~a", c.View().Configuration().Index); err != nil {
					t.Fatal(err)
				}
			}
			storeExpiringRows(t, c, 6*store.MaxExpirations)
			isPaced := false
			eventually(t, "all rows to expire", func() bool {
				before := c.View()
				s.mustPut("k", "v")
				isPaced = isPaced || before.HasOverdueRows() && c.View().HasOverdueRows() && before.Keys()-c.View().Keys() < store.MaxExpirations
				return c.View().Keys() == 1
			})
			if isPaced == hasUnknownMember {
				t.Errorf("a write removed fewer rows than it could: %t", isPaced)
			}
		})
	}
}

// storeExpiringRows stores rows that all expire at the same time.
func storeExpiringRows(t *testing.T, c *Controller, rows int) {
	all := &store.Transaction{}
	for i := range rows {
		all.Then = append(all.Then, store.Command{Kind: store.CommandPut, Key: fmt.Append(nil, "row", i), TTL: 100})
	}
	if _, err := c.Propose(t.Context(), store.Command{Kind: store.CommandTransact, Key: all.Then[0].Key, Transaction: all}); err != nil {
		t.Fatal(err)
	}
}

// TestMemberOfOlderReleaseDoesNotReadLogFormat: it answers the question, but without a format.
func TestMemberOfOlderReleaseDoesNotReadLogFormat(t *testing.T) {
	for format, want := range map[uint64]bool{0: false, store.LogFormat: true, store.LogFormat + 1: true} {
		p := &controlPeer{c: &Controller{started: time.Now()}, queue: make(chan controlRequest, 1)}
		p.askFormat()
		(<-p.queue).reply(controlFrame{kind: controlConfirm | controlReply, index: format}, true)
		if got := p.format.isCurrent.Load(); got != want {
			t.Errorf("a member with format %d reads this one: %t", format, got)
		}
	}
}
