package tap

import (
	"slices"

	"github.com/kvorum/kvorum/internal/testkit/nodedisk"
)

// audit compares a disk with what its node has promised.
func (s *shard) audit(name string, image nodedisk.Image) {
	n := s.node(name)
	if image.Term < n.term {
		s.explain([]proof{namesTerm(name, n.term)}, "%s used term %d in a message, but the synced data on its disk has only term %d", name, n.term, image.Term)
		s.fail("durable-promise", "%s named term %d, and its disk has term %d", name, n.term, image.Term)
	}
	s.auditVote(n, image)
	if image.Term > n.term {
		s.tap.reach("disk has a term that the node has not named yet")
	}
	for _, i := range slices.Backward(n.certainIndexes()) {
		if i <= max(image.SnapshotIndex(), s.firstState()) {
			break
		}
		h := n.log[i]
		if have, there := image.EntryTerm(i); !there || have != h.term {
			s.explain([]proof{sendsEntry(i, h.term), storesEntry(name, i, h.term)}, "%s acknowledged log entry %d, but the synced data on its disk does not have it", name, i)
			s.fail("durable-promise", "%s acknowledged entry %d (term %d), and its disk has term %d there (0: none; log %d to %d, snapshot %d)",
				name, i, h.term, have, image.First, image.Last, image.SnapshotIndex())
			return
		}
	}
}

// wrongDisk returns the name of the sender or receiver if it has a wrong disk, or "".
func (s *shard) wrongDisk(q *request) string {
	for _, name := range []string{q.from, q.to} {
		if s.node(name).wrongDisk {
			return name
		}
	}
	return ""
}

func (s *shard) auditVote(n *node, image nodedisk.Image) {
	switch candidate := n.votes[n.lastVoteTerm]; {
	// stored but not sent yet, or only half stored (hashicorp/raft#661)
	case image.VoteTerm > n.lastVoteTerm:
		if image.Vote == n.name && s.mayBeCandidate(n, image.VoteTerm) {
			return // a candidate stores its own vote while it asks the others
		}
		if image.Vote == n.name || !s.node(image.Vote).candidateIn[image.VoteTerm] {
			s.fail("durable-promise", "the disk of %s has a vote for %q in term %d, who never asked for it", n.name, image.Vote, image.VoteTerm)
		}
	case n.lastVoteTerm == 0:
	// a candidate asks the others before it has stored its own vote
	case candidate == n.name && !s.leads(n.name, n.lastVoteTerm):
	case image.VoteTerm < n.lastVoteTerm:
		s.explainLostVote(n.name, candidate, n.lastVoteTerm)
		s.fail("durable-promise", "%s voted for %s in term %d, and the vote on its disk is of term %d", n.name, candidate, n.lastVoteTerm, image.VoteTerm)
	case image.Vote != candidate:
		s.explainLostVote(n.name, candidate, n.lastVoteTerm)
		s.fail("durable-promise", "%s voted for %s in term %d, and on its disk for %q", n.name, candidate, n.lastVoteTerm, image.Vote)
	}
}

// mayBeCandidate: a node asks for votes only after pre-votes, unless it is alone, has received
// TimeoutNow, or calls the first election of its shard.
func (s *shard) mayBeCandidate(n *node, term uint64) bool {
	const firstElection = 2
	return term == firstElection || n.preVoteIn[term] || n.candidateIn[term] || n.gotTimeoutNow || slices.ContainsFunc(s.configurations, func(c *configuration) bool { return len(c.voters) == 1 })
}

// leads reports whether the node has sent messages as leader of the term.
func (s *shard) leads(name string, term uint64) bool {
	t := s.terms[term]
	return t != nil && t.leader == name
}
