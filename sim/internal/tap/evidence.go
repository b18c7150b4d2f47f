package tap

import (
	"fmt"
	"maps"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/traceviewer"
)

// explanation holds the summary and the proofs of the error that is being reported.
type explanation struct {
	shard   *wire.Shard
	summary string
	proofs  []proof
}

// proof is a predicate that selects a message as evidence for an error. The first matching message
// of the shard is used.
type proof func(*traceviewer.Message) bool

// explain sets the plain-language summary of the next error to be reported, and the proofs that
// select its messages.
func (r *reporter) explain(proofs []proof, format string, a ...any) {
	r.explanation = explanation{summary: fmt.Sprintf(format, a...), proofs: proofs}
}

// Evidence returns what is known about the error that is being reported. It is valid only during a
// call of Config.Fail, and is empty at other times. It searches all messages, so call it only for
// errors that will be kept.
func (t *Tap) Evidence() traceviewer.Evidence {
	x := t.report.explanation
	e := traceviewer.Evidence{Summary: x.summary, Shard: x.shard}
	if x.shard == nil {
		return e
	}
	if x.proofs == nil {
		x.proofs = []proof{t.report.isCurrent}
	}
	e.Messages = t.report.find(*x.shard, x.proofs...)
	return e
}

func (r *reporter) find(shard wire.Shard, proofs ...proof) (found []*traceviewer.Message) {
	for _, proves := range proofs {
		i := slices.IndexFunc(r.messages, func(m *traceviewer.Message) bool { return m.Shard == shard && proves(m) })
		if i >= 0 && !slices.Contains(found, r.messages[i]) {
			found = append(found, r.messages[i])
		}
	}
	return found
}

func (r *reporter) isCurrent(m *traceviewer.Message) bool { return m == r.current }

// asksForVote selects the candidate's vote request to voter. If voter is the candidate itself, any
// of its vote requests matches, because asking others implies voting for itself.
func asksForVote(voter, candidate string, term uint64) proof {
	return func(m *traceviewer.Message) bool {
		return m.Kind == traceviewer.Vote && !m.Reply && m.Term == term && m.From == NodeOf(candidate) &&
			(m.To == NodeOf(voter) || voter == candidate)
	}
}

func givesVote(voter, candidate string, term uint64) proof {
	if voter == candidate {
		return asksForVote(voter, candidate, term)
	}
	return func(m *traceviewer.Message) bool {
		return m.Kind == traceviewer.Vote && m.Yes && m.Term == term && m.From == NodeOf(voter) &&
			m.To == NodeOf(candidate)
	}
}

func namesTerm(replica string, term uint64) proof {
	return func(m *traceviewer.Message) bool {
		return m.Kind != traceviewer.PreVote && m.Term == term && m.From == NodeOf(replica)
	}
}

// sendsEntry selects a message in which a leader of the given term or a later one sends the entry
// at index.
func sendsEntry(index, term uint64) proof {
	return func(m *traceviewer.Message) bool {
		return m.Kind == traceviewer.Entries && !m.Reply && m.Term >= term && m.First <= index && index <= m.Last
	}
}

// storesEntry selects a message in which the replica acknowledges the entry. If replica is "", any
// replica matches.
func storesEntry(replica string, index, term uint64) proof {
	return func(m *traceviewer.Message) bool {
		return (m.Kind == traceviewer.Entries || m.Kind == traceviewer.Snapshot) && m.Yes && m.Term >= term &&
			index <= m.Last && (replica == "" || m.From == NodeOf(replica))
	}
}

// hasEntry selects a message in which the replica acknowledges the entry, or sends it as leader.
func hasEntry(replica string, index, term uint64) proof {
	stores, sends := storesEntry(replica, index, term), sendsEntry(index, term)
	return func(m *traceviewer.Message) bool { return stores(m) || (sends(m) && m.From == NodeOf(replica)) }
}

// election selects the votes for a leader, and its first message as leader.
func (s *raftState) election(leader string, term uint64) (proofs []proof) {
	for _, voter := range slices.Sorted(maps.Keys(s.nodes)) {
		proofs = append(proofs, givesVote(voter, leader, term))
	}
	return append(proofs, func(m *traceviewer.Message) bool {
		return m.OfLeader() && m.Term == term && m.From == NodeOf(leader)
	})
}

func (r *reporter) explainSecondVote(voter, first, second string, term uint64) {
	name := func(candidate string) string {
		if candidate == voter {
			return "itself"
		}
		return candidate
	}
	r.explain([]proof{
		asksForVote(voter, first, term), givesVote(voter, first, term), asksForVote(voter, second, term),
		givesVote(voter, second, term),
	},
		"%s voted twice in term %d: for %s, and then for %s", voter, term, name(first), name(second))
}

func (r *reporter) explainLostVote(voter, candidate string, term uint64) {
	r.explain([]proof{asksForVote(voter, candidate, term), givesVote(voter, candidate, term)},
		"%s voted for %s in term %d, but the synced data on its disk does not have this vote", voter, candidate, term)
}

// Acknowledgement returns the first message in which a follower acknowledged the committed entry at
// index, or nil if there is none.
func (t *Tap) Acknowledgement(shard wire.Shard, index uint64) []*traceviewer.Message {
	entry, committed := t.shards.get(shard).known.committed[index]
	if !committed {
		return nil
	}
	return t.report.find(shard, storesEntry("", index, entry.leaderTerm))
}
