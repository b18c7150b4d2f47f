package tap

import (
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/nodedisk"
	"github.com/kvorum/kvorum/sim/internal/timeline"
)

// allowedRuns look like errors, but are correct: messages are late or lost.
func allowedRuns() map[string]func(p *play) {
	return map[string]func(p *play){
		"suffix dropped": func(p *play) {
			p.send("a", "b", 2, 4, 2, 4, 2, 2) // not committed
			p.ack("a", "b", 2)
			p.elect("c", "d", "e", 3, 4, 2)
			p.send("c", "b", 3, 4, 2, 4, 3)
			p.ack("c", "b", 3)
			p.vote("d", "b", 4, 5, 3)
		},
		"suffix dropped, the answer lost, then a vote": func(p *play) {
			p.send("a", "b", 2, 4, 2, 4, 2)
			p.ack("a", "b", 2)
			p.elect("c", "d", "e", 3, 4, 2)
			p.send("c", "b", 3, 4, 2, 4, 3)
			p.hangUp("c", "b")
			p.vote("e", "b", 4, 4, 2)
		},
		"suffix dropped just now, then a vote": func(p *play) {
			p.send("a", "b", 2, 4, 2, 4, 2)
			p.ack("a", "b", 2)
			p.elect("c", "d", "e", 3, 4, 2)
			p.send("c", "b", 3, 4, 2, 4, 3)
			p.vote("e", "b", 4, 4, 2)
		},
		"suffix dropped just now, and the disk shows it": func(p *play) {
			p.send("a", "b", 2, 4, 2, 4, 2)
			p.ack("a", "b", 2)
			p.elect("c", "d", "e", 3, 4, 2)
			p.ask("c", "b", appendEntries, request{Term: 3})
			p.ack("c", "b", 3)
			p.send("c", "b", 3, 4, 2, 4, 3)
			m := promisesKept()
			m.Term = 3
			p.tap.Audit(0, "b", m)
		},
		"acknowledged late, after the entry was replaced": func(p *play) {
			p.send("a", "b", 2, 4, 2, 4, 2)
			p.elect("c", "d", "e", 3, 4, 2)
			p.send("c", "b", 3, 4, 2, 4, 3)
			p.ack("c", "b", 3)
			p.ack("a", "b", 2)
			m := promisesKept()
			m.Term, m.Entries = 3, append(m.Entries, nodedisk.Entry{Index: 5, Term: 3})
			p.tap.Audit(0, "b", m)
		},
		"acknowledged late, after a vote for the next term was asked": func(p *play) {
			p.send("a", "b", 2, 4, 2, 4, 2)
			p.ask("c", "b", requestVote, request{Term: 3, LastLogIndex: 4, LastLogTerm: 2})
			p.answer("c", "b", reply{Term: 3})
			p.ack("a", "b", 2)
		},
		"vote told after the winner's entries were taken": func(p *play) {
			p.elect("c", "d", "e", 3, 4, 2)
			p.ask("c", "b", requestVote, request{Term: 3, LastLogIndex: 4, LastLogTerm: 2})
			n := p.link("c", "b")
			delete(p.links, [2]string{"c", "b"}) // another connection
			p.send("c", "b", 3, 4, 2, 4, 3)
			p.ack("c", "b", 3)
			p.links[[2]string{"c", "b"}] = n
			p.answer("c", "b", reply{Term: 3, Granted: true})
		},
		"candidate restarts before its own vote is stored": func(p *play) {
			p.ask("b", "a", requestVote, request{Term: 3, LastLogIndex: 4, LastLogTerm: 2})
			p.tap.Started(0, "b")
			p.vote("c", "b", 3, 4, 2)
		},
		"a leader's stale goroutine sends with the old term": func(p *play) {
			p.elect("c", "b", "d", 3, 4, 2)
			p.send("c", "a", 3, 4, 2, 4, 3)
			p.ack("c", "a", 3)
			p.ask("a", "b", appendEntries, request{Term: 2})
			p.send("a", "b", 2, 4, 2, 4, 3) // its log was already changed by a later leader
		},
		"a leader's stale goroutine sends what a later leader put in place of its own": func(p *play) {
			p.send("a", "b", 2, 4, 2, 4, 2) // entry 5 of term 2
			p.elect("c", "d", "e", 3, 4, 2)
			p.send("c", "d", 3, 4, 2, 4, 3) // entry 5 of term 3; the entry of a is deleted
			p.elect("d", "b", "e", 4, 4, 2)
			p.send("d", "c", 4, 4, 2, 4, 2) // entry 5 of term 2 again
			p.ack("d", "c", 4)
			p.send("c", "b", 3, 4, 2, 4, 2)
		},
		"elected again, with what it knew": func(p *play) {
			p.send("a", "b", 2, 4, 2, 4, 2)
			p.ack("a", "b", 2)
			p.send("a", "c", 2, 4, 2, 4, 2)
			p.ack("a", "c", 2)
			p.elect("a", "d", "e", 3, 5, 2)
			// entry 5 was committed in term 2, but a did not report it
			p.send("a", "d", 3, 4, 2, 5, 2, 3)
		},
		"elected, with what it was told for a read": func(p *play) {
			for _, to := range []string{"b", "c", "d"} {
				p.send("a", to, 2, 4, 2, 4, 2)
				p.ack("a", to, 2)
			}
			p.readIndex("a", "d", 2, 5)
			p.elect("d", "b", "e", 3, 5, 2)
			p.send("d", "b", 3, 5, 2, 5, 3)
		},
		"a deposed leader answers a replica without a vote": func(p *play) {
			p.elect("b", "c", "d", 3, 4, 2)
			p.send("b", "c", 3, 4, 2, 4, 3)
			p.control("f", "a", controlReadIndex, [3]uint64{0, 2, 1}, [3]uint64{answerWitness, 2, 4})
			p.control("f", "e", controlConfirm, [3]uint64{0, 2}, [3]uint64{answerYes, 2})
		},
		"refused, denied, transferred": func(p *play) {
			p.send("a", "b", 2, 9, 2, 4)
			p.answer("a", "b", reply{Term: 2, NoRetryBackoff: true})
			p.ask("a", "b", timeoutNow, request{})
			p.answer("a", "b", reply{})
			p.ask("b", "c", requestPreVote, request{Term: 3, LastLogIndex: 4, LastLogTerm: 2})
			p.answer("b", "c", reply{Term: 3, Granted: true})
			p.ask("b", "c", requestVote, request{Term: 3, LastLogIndex: 4, LastLogTerm: 2, LeadershipTransfer: true})
			p.answer("b", "c", reply{Term: 3})
			p.ask("b", "c", requestVote, request{Term: 4, LastLogIndex: 4, LastLogTerm: 2})
			p.tap.Sent(p.link("b", "c"), true, append(pack("an error"), 0xc0), 0)
		},
		"a node without its disk": func(p *play) {
			p.tap.Forget(0, "b")
			p.tap.Started(0, "b")
			p.ask("b", "a", requestVote, request{Term: 1})
			p.tap.Audit(0, "b", nodedisk.Image{Term: 1})
		},
		"a disk that was damaged and has its votes": func(p *play) {
			p.tap.Forget(0, "a")
			p.tap.Started(0, "a")
			for _, name := range []string{"a", "e"} {
				p.tap.Audit(0, name, nodedisk.Image{Term: 2, VoteTerm: 2, Vote: "a"})
			}
		},
		"other ports and kinds": func(p *play) {
			p.tap.open(99, 8080)
			p.tap.Sent(99, false, []byte("GET / HTTP/1.1"), 0)
			p.tap.open(98, 7080)
			p.tap.Sent(98, false, append(helloBytes(2, "a", "b"), "GET / HTTP/1.1"...), 0)
			p.tap.Sent(98, true, append(answerBytes("b"), "HTTP/1.1 200"...), 0)
			p.tap.Closed(98, 0)
			p.tap.open(97, 7080)
			p.tap.Sent(97, false, helloBytes(kindRaft, "a", "b"), 0)
			p.tap.Sent(97, true, handshakeFrame(typeAnswer, []byte{7, 0, 0}), 0)
			p.tap.Closed(97, 0)
		},
	}
}

func TestAllowedRunsReportNothing(t *testing.T) {
	for name, act := range allowedRuns() {
		t.Run(name, func(t *testing.T) {
			p := newPlay(t, nil)
			p.begin()
			act(p)
			if len(p.found) > 0 {
				t.Errorf("found fault: %q", p.found)
			}
		})
	}
}

// TestCommittedEntriesAreInOrder: Committed returns what a majority has acknowledged in the
// leader's term, in order.
func TestCommittedEntriesAreInOrder(t *testing.T) {
	p := newPlay(t, nil)
	p.begin()
	p.send("a", "b", 2, 4, 2, 4, 2, 2)
	if got := p.tap.CommitIndex(0); got != 4 {
		t.Errorf("commit index %d before anybody acknowledged", got)
	}
	p.ack("a", "b", 2)
	p.send("a", "d", 2, 4, 2, 4, 2, 2)
	p.ack("a", "d", 2)
	p.send("a", "d", 2, 6, 2, 6)
	var data []string
	for _, e := range p.tap.Committed(0) {
		data = append(data, string(e.Data))
	}
	if want := []string{"2/2", "3/2", "4/2", "5/2", "6/2"}; !slices.Equal(data, want) || p.tap.CommitIndex(0) != 6 {
		t.Errorf("committed %q up to %d, want %q", data, p.tap.CommitIndex(0), want)
	}
}

// TestSplitStreamsGiveTheSameResult: it does not matter into which pieces the data is split.
func TestSplitStreamsGiveTheSameResult(t *testing.T) {
	b := append(helloBytes(kindRaft, "a", "b"), requestVote)
	b = append(b, pack(&request{Term: 2, ID: []byte("a"), Addr: []byte("a")})...)
	for _, size := range []int{1, 2, 7, 64, len(b)} {
		p := newPlay(t, nil)
		p.tap.open(1, 7080)
		for rest := b; len(rest) > 0; rest = rest[min(size, len(rest)):] {
			p.tap.Sent(1, false, rest[:min(size, len(rest))], 0)
		}
		if len(p.found) > 0 || p.tap.Reach()["vote asked for"] != 1 {
			t.Errorf("in pieces of %d: %q, %v", size, p.found, p.tap.Reach())
		}
	}
}

// TestEveryProbeIsListedOnce: Probes lists each situation that is counted, once.
func TestEveryProbeIsListedOnce(t *testing.T) {
	listed := map[string]bool{}
	for _, d := range Probes() {
		if listed[d.Name] || d.Text == "" {
			t.Errorf("%q stands twice, or without a line", d.Name)
		}
		listed[d.Name] = true
	}
	for _, act := range allowedRuns() {
		p := newPlay(t, nil)
		p.begin()
		act(p)
		for name := range p.tap.Reach() {
			if !listed[name] {
				t.Errorf("probe %q is not listed", name)
			}
		}
	}
}

// TestSplitVoteIsCountedOnce: a vote for a candidate that loses is counted once, whether it arrives
// before or after the first message of the leader.
func TestSplitVoteIsCountedOnce(t *testing.T) {
	for name, act := range map[string]func(p *play){
		"vote first": func(p *play) {
			p.vote("a", "c", 2, 1, 1)
			p.elect("b", "d", "e", 2, 1, 1)
			p.send("b", "d", 2, 1, 1, 0, 2)
		},
		"leader first": func(p *play) {
			p.elect("b", "d", "e", 2, 1, 1)
			p.send("b", "d", 2, 1, 1, 0, 2)
			p.vote("a", "c", 2, 1, 1)
		},
	} {
		p := newPlay(t, nil)
		act(p)
		if n := p.tap.Reach()["vote granted to another than the term's leader"]; n != 1 || len(p.found) > 0 {
			t.Errorf("%s: counted %d times, found %q", name, n, p.found)
		}
	}
	p := newPlay(t, nil)
	p.elect("a", "b", "c", 2, 1, 1)
	p.send("a", "b", 2, 1, 1, 0, 2)
	if n := p.tap.Reach()["vote granted to another than the term's leader"]; n != 0 {
		t.Errorf("counted %d times where all voted for the leader", n)
	}
}

// TestRefusedHandshakeIsCounted: refused connections of all kinds are counted. Data after the
// refusal is ignored.
func TestRefusedHandshakeIsCounted(t *testing.T) {
	no, yes := handshakeFrame(typeAnswer, text([]byte{3}, "its disk was wiped")), answerBytes("b")
	for _, c := range []struct {
		kind   byte
		answer []byte
		want   int
	}{{kindRaft, no, 1}, {kindRaft + 1, no, 1}, {kindRaft + 1, yes, 0}} {
		p := newPlay(t, nil)
		p.tap.open(1, 7080)
		p.tap.Sent(1, false, helloBytes(c.kind, "a", "b"), 0)
		if c.kind != kindRaft {
			p.tap.Sent(1, false, []byte("impatient"), 0)
		}
		p.tap.Sent(1, true, c.answer, 0)
		p.tap.Sent(1, true, []byte("and more"), 0)
		if got := p.tap.Reach()["handshake refused"]; got != c.want || len(p.found) > 0 {
			t.Errorf("kind %d, answer %q: counted %d times, want %d; found %q", c.kind, c.answer, got, c.want, p.found)
		}
	}
}

// TestUnseenEntriesAreDropped: b leads term 3 while it is cut off, and sends only the last of its
// entries. Later it acknowledges different entries of the next leader, so it has deleted its own.
// This was once reported by mistake as a broken promise.
func TestUnseenEntriesAreDropped(t *testing.T) {
	p := newPlay(t, nil)
	p.begin()
	p.elect("b", "d", "e", 3, 4, 2)
	p.sendSynced("b", "a", 3, 6, 3)
	b := p.tap.shards.get(0).known.node("b")
	if b.last() != 7 {
		t.Fatalf("b holds entries up to %d", b.last())
	}
	p.elect("c", "d", "e", 4, 4, 2)
	p.send("c", "b", 4, 4, 2, 4, 4)
	p.ack("c", "b", 4)
	if b.last() != 5 || len(p.found) > 0 {
		t.Errorf("b must have entries up to %d; found %q", b.last(), p.found)
	}
}

// TestCommitIndexCountsFromItsSending: a commit index counts from the time at which it was sent,
// even if another leader sends a lower one later, or if the times are not in order.
func TestCommitIndexCountsFromItsSending(t *testing.T) {
	tap := New(Config{Fail: func(string, string) {}})
	s := tap.shards.get(0)
	for _, say := range []commitIndexAt{{10, 4}, {20, 3}, {30, 6}, {25, 7}} {
		tap.report.now = say.at
		s.recordCommitIndex(say.index)
	}
	for at, want := range map[timeline.Time]uint64{0: 0, 10: 0, 11: 4, 30: 4, 31: 7} {
		if got := tap.CommittedBefore(0, at); got != want {
			t.Errorf("before %d: %d, want %d", at, got, want)
		}
	}
	if got := tap.CommittedBefore(1, 50); got != 0 {
		t.Errorf("of another shard: %d", got)
	}
}
