package tap

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
)

// violations are runs in which exactly one check fails, by its name and the expected message.
func violations() map[string]func(p *play) {
	return map[string]func(p *play){
		"raft-protocol: no request has the number 9": func(p *play) {
			p.tap.Sent(p.link("a", "b"), false, []byte{9}, 0)
		},
		"raft-protocol: a reply that nobody asked for": func(p *play) {
			p.answer("a", "b", reply{Term: 2})
		},
		"raft-protocol: a request without a term": func(p *play) { p.ask("a", "b", requestVote, request{}) },
		"raft-protocol: speaks for": func(p *play) {
			q := request{Term: 2, ID: []byte("c"), Addr: []byte("a")}
			p.tap.Sent(p.link("a", "b"), false, append([]byte{requestVote}, pack(&q)...), 0)
		},
		"raft-protocol: c1": func(p *play) { p.tap.Sent(p.link("a", "b"), false, []byte{0, 0xc1}, 0) },
		"raft-disruption: only 1 voters suspect": func(p *play) {
			p.control("b", "c", controlSuspicion, [3]uint64{0, 2}, [3]uint64{})
			p.ask("b", "c", requestVote, request{Term: 3, LastLogIndex: 9, LastLogTerm: 2, LeadershipTransfer: true})
		},
		"raft-wrong-disk: b has another disk": func(p *play) {
			p.tap.Forget(0, "b")
			p.tap.SetWrongDisk(0, "b", true)
			p.send("a", "b", 2, 0, 0, 0, 1)
			p.ack("a", "b", 2)
		},
		"raft-wrong-disk: a has another disk": func(p *play) {
			p.tap.SetWrongDisk(0, "a", true)
			p.send("a", "b", 2, 4, 2, 4, 2)
			p.ack("a", "b", 2)
		},
		"raft-removed: b was removed": func(p *play) {
			p.tap.Removed(0, "b")
			p.send("a", "b", 2, 4, 2, 4, 2)
			p.ack("a", "b", 2)
		},
		"move-caught-up: nothing was sent to it": func(p *play) { (&move{p, 4}).promoteLearner() },
		"move-keeps-voters: removes c": func(p *play) {
			m := &move{p, 4}
			m.leaveThreeVoters()
			m.change("a b", "")
		},
		"read-replica-votes: gives e a vote": func(p *play) {
			p.tap.report.config.NonVoting = []string{"e"}
			(&move{p, 4}).addLearner()
		},
		"raft-one-leader: both lead in term 2": func(p *play) {
			p.ask("b", "c", appendEntries, request{Term: 2})
		},
		"raft-election: with 2 votes of 5": func(p *play) {
			p.vote("b", "c", 3, 4, 2)
			p.ask("b", "c", appendEntries, request{Term: 3})
		},
		"raft-append-only: had an entry of term 2 at index 4": func(p *play) {
			p.send("a", "b", 2, 4, 1, 4)
		},
		"raft-log-matching: two entries at index 5": func(p *play) {
			p.send("a", "b", 2, 4, 2, 4, 2)
			e := entries(4, 2)
			e[0].Data = []byte("another")
			p.ask("a", "c", appendEntries, request{Term: 2, PrevLogEntry: 4, PrevLogTerm: 2, Entries: e})
		},
		"raft-log-matching: before entry 6": func(p *play) {
			p.send("a", "b", 2, 4, 2, 4, 2)
			p.ack("a", "b", 2)
			p.elect("b", "c", "d", 3, 5, 2)
			p.send("b", "d", 3, 5, 2, 4, 3)
			p.elect("c", "d", "e", 4, 4, 2)
			p.send("c", "d", 4, 4, 2, 4, 3, 3)
		},
		"raft-log-matching: follows entry": func(p *play) {
			e := entries(5, 2)
			p.ask("a", "b", appendEntries, request{Term: 2, PrevLogEntry: 4, PrevLogTerm: 2, Entries: e})
		},
		// the message was created while its leader was being replaced
		"raft-reply: e took what is of term 3": func(p *play) {
			p.send("a", "e", 2, 4, 2, 4, 2)
			p.elect("b", "c", "d", 3, 4, 2)
			p.send("b", "c", 3, 4, 2, 4, 3, 3)
			p.ack("a", "e", 2)
			p.send("a", "e", 2, 5, 2, 4, 3)
			if len(p.found) > 0 {
				p.t.Errorf("fired before anybody took it: %q", p.found)
			}
			p.ack("a", "e", 2)
		},
		"raft-committed-changed: was committed in term 2, and the leader of term 3": func(p *play) {
			p.elect("b", "c", "d", 3, 4, 2)
			p.send("b", "c", 3, 3, 2, 4, 3)
		},
		"raft-committed-changed: entry 5 of term 2 was committed in term 2, and the leader of term 3": func(p *play) {
			p.sendSynced("a", "b", 2, 4, 2)
			p.sendSynced("a", "c", 2, 4, 2)
			p.elect("d", "e", "b", 3, 4, 2)
			p.sendSynced("d", "e", 3, 4, 2)
			// their replies were only late
			p.tap.shards.get(0).known.node("b").repliedTerm, p.tap.shards.get(0).known.node("c").repliedTerm = 0, 0
			p.ack("a", "c", 2)
			p.ack("a", "b", 2)
		},
		"raft-committed-changed: was committed in term 3, and is now replaced by one of term 2": func(p *play) {
			p.sendSynced("a", "b", 2, 4, 2)
			p.sendSynced("a", "c", 2, 4, 2)
			p.elect("d", "e", "c", 3, 4, 2)
			for _, to := range []string{"e", "c"} {
				p.sendSynced("d", to, 3, 4, 2)
				p.ack("d", to, 3)
			}
			p.ack("a", "b", 2)
			p.tap.shards.get(0).known.terms[3].log = nil // otherwise a check of this leader's log fails first
			p.ack("a", "c", 2)
		},
		"raft-commit: a majority has entries up to 4 only": func(p *play) {
			p.send("a", "b", 2, 4, 2, 5, 2)
		},
		// figure 8 of the Raft paper: a majority has the entry, but it is of an earlier term
		"raft-commit: of the leader's own term": func(p *play) {
			p.send("a", "b", 2, 4, 2, 4, 2)
			p.ack("a", "b", 2)
			p.elect("b", "c", "d", 3, 5, 2)
			for _, to := range []string{"c", "d"} {
				p.send("b", to, 3, 4, 2, 4, 2)
				p.ack("b", to, 3)
			}
			p.send("b", "c", 3, 5, 2, 5)
		},
		"raft-commit: may know that of 4 only": func(p *play) {
			p.send("a", "b", 2, 4, 2, 4, 2)
			p.readIndex("a", "b", 2, 5)
		},
		"raft-commit: where its entry is of term 1": func(p *play) { p.readIndex("a", "b", 2, 1) },
		"read-witness: had replied with 3": func(p *play) {
			p.vote("c", "b", 3, 4, 2)
			p.control("a", "b", controlConfirm, [3]uint64{0, 2}, [3]uint64{answerYes, 3})
		},
		"read-witness: term 3 had a leader": func(p *play) {
			p.elect("b", "c", "d", 3, 4, 2)
			p.send("b", "c", 3, 4, 2, 4, 3)
			p.readIndex("a", "e", 2, 4)
		},
		"read-witness: witnesses of term 3 for a leader of term 2": func(p *play) {
			p.control("b", "a", controlReadIndex, [3]uint64{0, 3, 1}, [3]uint64{answerWitness, 2, 4})
		},
		"read-witness: has other voters": func(p *play) {
			(&move{p, 4}).change("a b c d", "")
			p.ack("a", "b", 2)
			(&move{p, 4}).changeAt("c", "a b c d", "")
			p.ack("a", "c", 2)
			p.control("b", "a", controlReadIndex, [3]uint64{0, 2, 1}, [3]uint64{answerWitness, 2, 5})
		},
		"raft-commit: goes back from 4": func(p *play) { p.send("a", "b", 2, 4, 2, 3) },
		"raft-term-back: after its restart": func(p *play) {
			p.vote("c", "b", 5, 4, 2)
			p.tap.Started(0, "b")
			p.hangUp("a", "b")
			p.send("a", "b", 2, 4, 2, 4)
			p.answer("a", "b", reply{Term: 4})
		},
		"raft-term-back: on the same connection": func(p *play) {
			p.send("a", "b", 2, 4, 2, 4)
			p.answer("a", "b", reply{Term: 9})
			p.send("a", "b", 2, 4, 2, 4)
			p.answer("a", "b", reply{Term: 8})
		},
		"raft-term-back: before it was asked": func(p *play) {
			p.vote("c", "b", 5, 4, 2)
			p.send("a", "b", 2, 4, 2, 4)
			p.answer("a", "b", reply{Term: 4})
		},
		"raft-vote-twice: b voted for c in term 5 and votes for a": func(p *play) {
			p.vote("c", "b", 5, 4, 2)
			p.vote("a", "b", 5, 4, 2)
		},
		"raft-vote-twice: b voted for b": func(p *play) {
			p.ask("b", "a", requestVote, request{Term: 5, LastLogIndex: 4, LastLogTerm: 2})
			p.vote("c", "b", 5, 4, 2)
		},
		"raft-vote-stale: entries up to 5 (term 2)": func(p *play) {
			p.send("a", "b", 2, 4, 2, 4, 2)
			p.ack("a", "b", 2)
			p.vote("c", "b", 3, 4, 2)
		},
		"raft-forgot: entries up to 4 (term 2)": func(p *play) {
			p.ask("b", "a", requestVote, request{Term: 3, LastLogIndex: 3, LastLogTerm: 2})
		},
		"raft-reply: success with term 3": func(p *play) {
			p.send("a", "b", 2, 4, 2, 4)
			p.answer("a", "b", reply{Term: 3, Success: true})
		},
		"raft-reply: vote granted with term 4": func(p *play) {
			p.ask("c", "b", requestVote, request{Term: 3, LastLogIndex: 4, LastLogTerm: 2})
			p.answer("c", "b", reply{Term: 4, Granted: true})
		},
		"raft-snapshot: only entries up to 4": func(p *play) {
			p.ask("a", "b", installSnapshot, request{Term: 2, LastLogIndex: 5, LastLogTerm: 2})
		},
		"raft-snapshot: was committed with term 2": func(p *play) {
			p.elect("b", "c", "d", 3, 4, 2)
			// otherwise a check of the later leader's log fails too
			p.tap.shards.get(0).known.committed[3] = committedEntry{2, 3}
			p.ask("b", "c", installSnapshot, request{Term: 3, LastLogIndex: 3, LastLogTerm: 1})
		},
		"raft-snapshot: cannot be restored": func(p *play) {
			p.ask("a", "b", installSnapshot, request{Term: 2, LastLogIndex: 4, LastLogTerm: 2, Size: 3})
			p.tap.Sent(p.link("a", "b"), false, []byte("abc"), 0)
		},
	}
}

func TestOraclesReportViolations(t *testing.T) {
	fired := map[string]bool{}
	for want, violate := range violations() {
		t.Run(want, func(t *testing.T) {
			p := newPlay(t, nil)
			p.begin()
			if len(p.found) > 0 {
				t.Fatalf("before the violation: %q", p.found)
			}
			violate(p)
			oracle, detail, _ := strings.Cut(want, ": ")
			got := p.oracles()
			if !slices.Equal(got, []string{oracle}) || !strings.Contains(strings.Join(p.found, "\n"), detail) {
				t.Errorf("fired %q: %q", got, p.found)
			}
			fired[oracle] = true
		})
	}
	for _, o := range Oracles() {
		if !fired[o.Name] && o.Name != "durable-promise" { // see TestBrokenPromisesAreReported
			t.Errorf("no violation for %s", o.Name)
		}
	}
}

// TestBothEndsOfMessagesAreReported: Config.Message is called with the descriptions for the sender
// and for the receiver.
func TestBothEndsOfMessagesAreReported(t *testing.T) {
	var told []string
	p := newPlay(t, nil)
	p.tap.report.config.Message = func(what Message, _ wire.Shard, from, to string) {
		told = append(told, from+" "+what.Sender()+", "+to+" "+what.Receiver())
	}
	p.begin()
	p.send("a", "b", 2, 4, 2, 4, 2)
	p.ack("a", "b", 2)
	p.elect("c", "d", "e", 3, 4, 2)
	p.send("c", "b", 3, 4, 2, 4)
	p.send("c", "b", 3, 4, 2, 4, 3)
	p.ask("c", "d", timeoutNow, request{})
	p.ask("c", "e", installSnapshot, request{Term: 3, LastLogIndex: 4, LastLogTerm: 2})
	p.answer("c", "e", reply{Term: 3, Success: true})
	for _, want := range []string{
		"a asks for a vote, b is asked for a vote",
		"b grants a vote, a is granted a vote",
		"a begins to lead, b hears a new leader",
		"a sends entries, b gets entries",
		"b takes entries, a has its entries taken",
		"c sends a conflicting entry, b gets a conflicting entry",
		"c sends TimeoutNow, d gets TimeoutNow",
		"c sends a snapshot, e gets a snapshot",
		"e takes a snapshot, c has its snapshot taken",
	} {
		if !slices.Contains(told, want) {
			t.Errorf("nobody said %q: %q", want, told)
		}
	}
}

// TestEndOfConnectionWithinAMessage: the bytes that have arrived decide whether a connection ended
// within a message.
func TestEndOfConnectionWithinAMessage(t *testing.T) {
	hello, answer := len(helloBytes(kindRaft, "a", "b")), len(answerBytes("b"))
	q := request{Term: 2, LastLogIndex: 4, LastLogTerm: 2, ID: []byte("a"), Addr: []byte("a"), ProtocolVersion: 3}
	asked := 1 + len(pack(&q))
	r := reply{Term: 2, Success: true, ID: []byte("b"), Addr: []byte("b"), ProtocolVersion: 3}
	replied := len(pack("")) + len(pack(&r))
	for name, c := range map[string]struct {
		size        int64 // size of a snapshot; 0: the message is a vote
		there, back int
		want        []string
	}{
		"all":            {0, hello + asked, answer + replied, nil},
		"half a request": {0, hello + asked - 1, answer, []string{"connection ended within a request"}},
		"its first byte": {0, hello + 1, answer, []string{"connection ended within a request"}},
		"half a reply":   {0, hello + asked, answer + replied - 1, []string{"connection ended within a reply"}},
		"an error":       {0, hello + asked, answer + len(pack("")), []string{"connection ended within a reply"}},
		"nothing of it":  {0, hello, answer, nil},
		"half a snapshot": {
			100,
			hello + asked + len(pack(int64(100))) - len(pack(int64(0))) + 50,
			answer,
			[]string{"snapshot stream cut midway"},
		},
		"no snapshot byte": {100, hello + asked + len(pack(int64(100))) - len(pack(int64(0))), answer, nil},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPlay(t, nil)
			p.begin()
			delete(p.links, [2]string{"a", "b"})
			n := p.link("a", "b")
			if c.size > 0 {
				q := q
				q.Size = c.size
				p.ask("a", "b", installSnapshot, q)
				p.tap.Sent(n, false, make([]byte, 60), 0)
			} else {
				p.ask("a", "b", requestVote, q)
				p.answer("a", "b", reply{Term: 2, Success: true})
			}
			for range c.there {
				p.tap.Arrived(n, false, []byte{0}, 0)
			}
			p.tap.Arrived(n, true, make([]byte, c.back), 0)
			before := maps.Clone(p.tap.Reach())
			p.tap.Closed(n, 0)
			var got []string
			for _, probe := range []string{
				"connection ended within a reply", "connection ended within a request", "snapshot stream cut midway",
			} {
				if p.tap.Reach()[probe] > before[probe] {
					got = append(got, probe)
				}
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("reached %q, want %q", got, c.want)
			}
		})
	}
}

// TestVotesCountAfterTheirDisksAreLost: a node stays elected even if its voters lose their disks
// before it sends its first message as leader.
func TestVotesCountAfterTheirDisksAreLost(t *testing.T) {
	p := newPlay(t, nil)
	p.begin()
	p.elect("b", "c", "d", 3, 4, 2)
	for _, voter := range []string{"c", "d"} {
		p.tap.Forget(0, voter)
	}
	p.send("b", "e", 3, 4, 2, 4)
	if len(p.found) > 0 {
		t.Errorf("found %q", p.found)
	}
}
