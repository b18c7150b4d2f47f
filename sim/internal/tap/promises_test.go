package tap

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/nodedisk"
)

// promisesKept returns a disk with everything that b has promised in begin.
func promisesKept() nodedisk.Image {
	m := nodedisk.Image{HasLog: true, Term: 2, VoteTerm: 2, Vote: "a", First: 1, Last: 4}
	for i, term := range []uint64{1, 2, 2, 2} {
		m.Entries = append(m.Entries, nodedisk.Entry{Index: uint64(i + 1), Term: term})
	}
	return m
}

func TestBrokenPromisesAreReported(t *testing.T) {
	for name, c := range map[string]struct {
		spoil func(m *nodedisk.Image)
		want  string
	}{
		"kept": {func(*nodedisk.Image) {}, ""},
		"more": {func(m *nodedisk.Image) { m.Term, m.VoteTerm, m.Vote = 3, 3, "b" }, ""},
		"in a snapshot": {func(m *nodedisk.Image) {
			m.Entries, m.Snapshots = nil, []nodedisk.Snapshot{{Index: 4, Term: 2, Good: true}}
		}, ""},
		"bad snapshot": {func(m *nodedisk.Image) {
			m.Entries = nil
			m.Snapshots = []nodedisk.Snapshot{{Index: 4, Term: 2}}
		}, "acknowledged entry 4"},
		"term lost":     {func(m *nodedisk.Image) { m.Term = 1 }, "named term 2"},
		"vote lost":     {func(m *nodedisk.Image) { m.VoteTerm, m.Vote = 0, "" }, "the vote on its disk is of term 0"},
		"vote not told": {func(m *nodedisk.Image) { m.Term, m.VoteTerm, m.Vote = 9, 9, "e" }, ""},
		"own vote, torn": {func(m *nodedisk.Image) {
			m.Term = 9
			m.VoteTerm = 9
			m.Vote = "b"
		}, `a vote for "b" in term 9, who never asked`},
		"torn vote": {func(m *nodedisk.Image) {
			m.Term = 9
			m.VoteTerm = 9
			m.Vote = "a"
		}, `a vote for "a" in term 9, who never asked`},
		"another vote":    {func(m *nodedisk.Image) { m.Vote = "c" }, `on its disk for "c"`},
		"entry lost":      {func(m *nodedisk.Image) { m.Entries, m.Last = m.Entries[:3], 3 }, "acknowledged entry 4"},
		"entry of before": {func(m *nodedisk.Image) { m.Entries[2].Term = 1 }, "acknowledged entry 3"},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPlay(t, nil)
			p.begin()
			m := promisesKept()
			c.spoil(&m)
			p.ask("b", "c", requestPreVote, request{Term: 3})
			p.ask("e", "b", requestVote, request{Term: 9})
			p.tap.Audit(0, "b", m)
			switch {
			case c.want == "" && len(p.found) > 0:
				t.Errorf("found fault: %q", p.found)
			case c.want != "" &&
				(!slices.Equal(p.oracles(), []string{"durable-promise"}) || !strings.Contains(p.found[0], c.want)):
				t.Errorf("got %q", p.found)
			}
		})
	}
}

// TestTimeoutNowNeedsNoPreVote: a node that has received TimeoutNow may ask for votes without a
// pre-vote.
func TestTimeoutNowNeedsNoPreVote(t *testing.T) {
	p := newPlay(t, nil)
	p.begin()
	m := promisesKept()
	m.Term, m.VoteTerm, m.Vote = 3, 3, "b"
	p.ask("a", "b", timeoutNow, request{Term: 2})
	p.tap.Audit(0, "b", m)
	if len(p.found) > 0 {
		t.Errorf("found fault: %q", p.found)
	}
}

// TestDiskIsReadAtEachAcknowledgement: the disk is checked at each acknowledgement, before any node
// can rely on it.
func TestDiskIsReadAtEachAcknowledgement(t *testing.T) {
	asked := map[string]int{}
	p := newPlay(t, func(_ wire.Shard, node string) (nodedisk.Image, error) {
		asked[node]++
		return promisesKept(), nil
	})
	p.begin()
	if len(p.found) > 0 || !maps.Equal(asked, map[string]int{"a": 1, "b": 2, "c": 2}) {
		t.Fatalf("asked %v, found %q", asked, p.found)
	}
	p.send("a", "b", 2, 4, 2, 4, 2)
	p.ack("a", "b", 2)
	if !slices.Equal(p.oracles(), []string{"durable-promise"}) {
		t.Errorf("an acknowledged entry that is not on the disk: %q", p.found)
	}
	p = newPlay(t, func(wire.Shard, string) (nodedisk.Image, error) { return nodedisk.Image{}, errors.New("torn") })
	p.vote("a", "b", 2, 1, 1)
	if !slices.Equal(p.oracles(), []string{"durable-promise"}) {
		t.Errorf("a disk that cannot be read: %q", p.found)
	}
}

// TestOldSuffixOnDiskIsReported: if a node had to delete entries, its disk is checked when it
// acknowledges the new ones.
func TestOldSuffixOnDiskIsReported(t *testing.T) {
	for name, c := range map[string]struct {
		terms []uint64 // on the disk of b at the end
		want  []string
	}{
		"dropped":       {[]uint64{1, 2, 2, 2, 3}, nil},
		"more was sent": {[]uint64{1, 2, 2, 2, 3, 3}, nil},
		"kept":          {[]uint64{1, 2, 2, 2, 3, 2}, []string{"disk-stale-suffix"}},
		"not taken":     {[]uint64{1, 2, 2, 2, 2, 2}, []string{"disk-stale-suffix", "durable-promise"}},
	} {
		t.Run(name, func(t *testing.T) {
			m := nodedisk.Image{HasLog: true, Term: 3, VoteTerm: 2, Vote: "a", First: 1, Last: uint64(len(c.terms))}
			for i, term := range c.terms {
				m.Entries = append(m.Entries, nodedisk.Entry{Index: uint64(i + 1), Term: term})
			}
			asked := 0
			p := newPlay(t, nil)
			p.begin()
			p.send("a", "b", 2, 4, 2, 4, 2, 2)
			p.ack("a", "b", 2)
			p.elect("c", "d", "e", 3, 4, 2)
			p.tap.report.config.Durable = func(wire.Shard, string) (nodedisk.Image, error) {
				asked++
				return m, nil
			}
			p.send("c", "b", 3, 4, 2, 4, 3)
			p.send("c", "b", 3, 5, 3, 4, 3)
			p.ack("c", "b", 3)
			if got := p.oracles(); !slices.Equal(got, c.want) || asked == 0 {
				t.Errorf("fired %q after %d looks: %q", got, asked, p.found)
			}
		})
	}
}

// TestCommittedMeansSyncedOnAMajority: a leads five voters, and has sent entry 5.
func TestCommittedMeansSyncedOnAMajority(t *testing.T) {
	for name, c := range map[string]struct {
		followers           []string // that acknowledge it
		isSynced, announces bool     // at the leader
		committed           uint64
		want                []string
	}{
		"lost by the leader":   {[]string{"b", "c"}, false, false, 4, nil},
		"synced by the leader": {[]string{"b", "c"}, true, false, 5, nil},
		"followers alone":      {[]string{"b", "c", "d"}, false, false, 5, nil},
		"minority":             {[]string{"b"}, true, false, 4, nil},
		"announced":            {[]string{"b", "c"}, true, true, 5, nil},
		"announced too early":  {[]string{"b", "c"}, false, true, 5, []string{"durable-promise"}},
	} {
		p, disk := newPlay(t, nil), promisesKept()
		p.begin()
		for _, to := range c.followers {
			p.send("a", to, 2, 4, 2, 4, 2)
			p.ack("a", to, 2)
		}
		if c.isSynced {
			disk.Entries, disk.Last = append(disk.Entries, nodedisk.Entry{Index: 5, Term: 2}), 5
		}
		p.tap.report.config.Durable = func(wire.Shard, string) (nodedisk.Image, error) { return disk, nil }
		if c.announces {
			p.readIndex("a", "b", 2, 5)
		}
		p.tap.Audit(0, "a", disk)
		if got := p.tap.CommitIndex(0); got != c.committed || !slices.Equal(p.oracles(), c.want) {
			t.Errorf("%s: committed up to %d, found %q", name, got, p.found)
		}
	}
}
