package election_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/election"
	"github.com/kvorum/kvorum/client/lock"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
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
		wantCondition(t, c, leader, true)
		if err := leader.Resign(ctx); err != nil {
			t.Error(err)
		}
		wantCondition(t, c, leader, false)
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

func wantCondition(t *testing.T, c *client.Client, leader *election.Leadership, holds bool) {
	t.Helper()
	reply, err := c.Transact(t.Context(), client.Transaction{
		If:   []client.Comparison{leader.Condition()},
		Then: []client.Op{client.OpPut("k", []byte("v"))},
	})
	if err != nil || reply.Succeeded != holds {
		t.Errorf("the condition holds: %t, want %t: %v", reply.Succeeded, holds, err)
	}
}

func TestObserverSeesNoLeaderBetweenTwoAfterAGap(t *testing.T) {
	leaders := []string{"A", "A", "B"} // one for each watch
	var watches atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		leader := leaders[min(int(watches.Add(1)), len(leaders))-1]
		holder := fmt.Sprintf(`{"value":%q,"id":%q}`, leader, leader)
		w.Header().Set(wire.HeaderOutcome, string(wire.Applied))
		fmt.Fprintf(w, "event: put\ndata: {\"key\":\"election:e\",\"value\":%q}\n\n", holder)
		fmt.Fprintf(w, "event: end\ndata: {\"code\":%q}\n\n", wire.CodeWatchGap)
	}))
	defer server.Close()
	c := testcluster.Connect(t, client.Config{Endpoints: []string{server.URL}})
	var seen []string
	for leader, err := range election.Observe(t.Context(), c, "e") {
		if err != nil {
			t.Fatal(err)
		}
		if seen = append(seen, leader); leader == "B" {
			break
		}
	}
	if want := []string{"A", "", "B"}; !slices.Equal(seen, want) {
		t.Errorf("saw %q, want %q", seen, want)
	}
}

// TestObserverKnowsNoLeaderDuringAnOutage: the first connection ends, and the second is refused.
func TestObserverKnowsNoLeaderDuringAnOutage(t *testing.T) {
	const put = "event: put\ndata: " + `{"key":"election:e","value":"{\"value\":\"a\",\"id\":\"1\"}"}` + "\n\n"
	const ready = "event: ready\nid: 1\ndata: {}\n\n"
	var requests atomic.Int32
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path != wire.PathWatch:
		case requests.Add(1) == 1:
			fmt.Fprint(w, put+ready)
		case requests.Load() == 2:
			w.WriteHeader(http.StatusServiceUnavailable)
		default:
			fmt.Fprint(w, ready)
		}
	}))
	defer node.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	var seen []string
	c := testcluster.Connect(t, client.Config{Endpoints: []string{node.URL}})
	for leader, err := range election.Observe(ctx, c, "e") {
		if seen = append(seen, leader); err != nil || len(seen) == 3 {
			break
		}
	}
	if !slices.Equal(seen, []string{"a", "", "a"}) {
		t.Errorf("the observer saw %q", seen)
	}
}
