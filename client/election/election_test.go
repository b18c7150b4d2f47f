package election_test

import (
	"context"
	"errors"
	"iter"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/election"
	"github.com/kvorum/kvorum/client/lock"
	"github.com/kvorum/kvorum/internal/memnet"
	"github.com/kvorum/kvorum/internal/testcluster"
)

// TestLeadersFollowEachOther: an observer sees each leader once, whatever renewals come between.
func TestLeadersFollowEachOther(t *testing.T) { memnet.Test(t, testLeadersFollowEachOther) }

func testLeadersFollowEachOther(t *testing.T) {
	c := testcluster.Connect(t, testcluster.StartInMemory(t))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	next, stop := iter.Pull2(election.Observe(ctx, c, "e"))
	defer stop()
	want := func(leader string) {
		t.Helper()
		if got, err, _ := next(); err != nil || got != leader {
			t.Fatalf("%q leads, want %q: %v", got, leader, err)
		}
	}
	want("")
	token := uint64(0)
	for _, name := range []string{"10.0.0.1:80", "10.0.0.2:80"} {
		leader, err := election.Campaign(ctx, c, "e", name, 300*time.Millisecond)
		if err != nil {
			t.Fatal(err)
		}
		want(name)
		late, stopLate := iter.Pull2(election.Observe(ctx, c, "e"))
		if got, err, _ := late(); err != nil || got != name {
			t.Errorf("a late observer sees %q: %v", got, err)
		}
		stopLate()
		short, cancel := context.WithTimeout(ctx, 500*time.Millisecond) // of some renewals
		if _, err := election.Campaign(short, c, "e", "another", 0); !errors.Is(err, lock.ErrHeld) {
			t.Errorf("a second leader: %v", err)
		}
		cancel()
		if leader.Token() <= token {
			t.Errorf("token %d after %d", leader.Token(), token)
		}
		token = leader.Token()
		if err := leader.Resign(ctx); err != nil {
			t.Error(err)
		}
		<-leader.Lost()
		want("")
	}
	if _, err := election.Campaign(ctx, c, "e", "", 0); err == nil {
		t.Error("a candidate without a value is taken")
	}
	if _, err := c.Put(ctx, "election:e", []byte("not of an election")); err != nil {
		t.Fatal(err)
	}
	if _, err, _ := next(); err == nil {
		t.Error("another value of the key is taken for a leader")
	}
}
