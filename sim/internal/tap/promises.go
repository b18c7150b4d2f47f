package tap

import (
	"fmt"
	"slices"

	"github.com/kvorum/kvorum/internal/testkit/nodedisk"
)

// audit compares a disk with what its node has promised.
func (s *shard) audit(name string, image nodedisk.Image) {
	n := s.known.node(name)
	if image.Term < n.term {
		s.report.explain([]proof{namesTerm(name, n.term)},
			"%s used term %d in a message, but the synced data on its disk has only term %d", name, n.term, image.Term)
		s.fail("durable-promise", "%s named term %d, and its disk has term %d", name, n.term, image.Term)
	}
	s.auditVote(n, image)
	if image.Term > n.term {
		s.report.reach("disk has a term that the node has not named yet")
	}
	for _, i := range slices.Backward(n.certainIndexes()) {
		if i <= max(image.SnapshotIndex(), s.firstState()) {
			break
		}
		h := n.log[i]
		if have, there := image.EntryTerm(i); !there || have != h.term {
			s.report.explain([]proof{sendsEntry(i, h.term), storesEntry(name, i, h.term)},
				"%s acknowledged log entry %d, but the synced data on its disk does not have it", name, i)
			s.fail("durable-promise", "%s acknowledged entry %d (term %d), and its disk has term %d there (0: none; "+
				"log %d to %d, snapshot %d)",
				name, i, h.term, have, image.First, image.Last, image.SnapshotIndex())
			return
		}
	}
}

func (s *shard) auditVote(n *node, image nodedisk.Image) {
	switch candidate := n.votes[n.lastVoteTerm]; {
	// The disk has a vote that was stored but not sent yet, or that was only partly stored
	// (hashicorp/raft#661).
	case image.VoteTerm > n.lastVoteTerm:
		if image.Vote == n.name && s.known.mayBeCandidate(n, image.VoteTerm) {
			return // a candidate stores its own vote while it asks the others
		}
		if image.Vote == n.name || !s.known.node(image.Vote).candidateIn[image.VoteTerm] {
			s.fail("durable-promise", "the disk of %s has a vote for %q in term %d, who never asked for it",
				n.name, image.Vote, image.VoteTerm)
		}
	case n.lastVoteTerm == 0:
	// a candidate asks the others before it has stored its own vote
	case candidate == n.name && !s.known.leads(n.name, n.lastVoteTerm):
	case image.VoteTerm < n.lastVoteTerm:
		s.report.explainLostVote(n.name, candidate, n.lastVoteTerm)
		s.fail("durable-promise", "%s voted for %s in term %d, and the vote on its disk is of term %d",
			n.name, candidate, n.lastVoteTerm, image.VoteTerm)
	case image.Vote != candidate:
		s.report.explainLostVote(n.name, candidate, n.lastVoteTerm)
		s.fail("durable-promise", "%s voted for %s in term %d, and on its disk for %q",
			n.name, candidate, n.lastVoteTerm, image.Vote)
	}
}

// compareDisk compares the node's disk with its promises. It returns the data on the disk, or nil
// if it is not known.
func (s *shard) compareDisk(node string) *nodedisk.Image {
	if s.report.config.Durable == nil {
		return nil
	}
	image, err := s.report.config.Durable(s.number, node)
	if err != nil {
		s.report.fail("durable-promise",
			fmt.Sprintf("%s acknowledged something, and its disk cannot be read: %v", node, err))
		return nil
	}
	s.report.reach("acknowledgement compared with the disk")
	s.audit(node, image)
	return &image
}
