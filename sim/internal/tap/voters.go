package tap

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/client/wire"
)

// The members of a shard change one at a time. Each change is a configuration entry in the Raft
// log, and takes effect on a node as soon as the node has the entry, even before it is committed.

// configurationEntry is hashicorp/raft's type number for configuration entries.
const configurationEntry = 5

// configuration is the membership of a shard. The initial configuration has index 0.
type configuration struct {
	index, term uint64 // of its entry
	voters      []string
	learners    []string
}

func (c *configuration) quorum() int { return len(c.voters)/2 + 1 }

// NodeOf returns the name of the node of a replica. A shard's initial replicas have their node's
// name as id. The ids of later replicas add "~" and a random suffix.
func NodeOf(replica string) string {
	node, _, _ := strings.Cut(replica, "~")
	return node
}

// recordConfiguration keeps the configuration in an entry that a leader sends for the first time.
func (s *shard) recordConfiguration(e *logEntry) {
	if e.Type != configurationEntry {
		return
	}
	var decoded struct {
		Servers []struct {
			Suffrage    int // 0: it votes
			ID, Address string
		}
	}
	if err := s.report.decoder.decode(e.Data, &decoded); err != nil {
		s.fail("raft-protocol", "the configuration in entry %d cannot be decoded: %v", e.Index, err)
		return
	}
	c := &configuration{index: e.Index, term: e.Term}
	for _, server := range decoded.Servers {
		if server.Suffrage == 0 {
			c.voters = append(c.voters, server.ID)
		} else {
			c.learners = append(c.learners, server.ID)
		}
	}
	if !slices.Equal(c.voters, s.known.configurations[0].voters) || len(s.known.configurations) > 1 {
		s.report.reach("members of a shard changed")
	}
	if len(c.voters) >= 5 {
		s.report.reach("shard with five voters")
	}
	s.known.configurations = append(s.known.configurations, c)
	s.checkReadReplicas(c)
	s.checkMove(c)
}

// configurationOf is the newest configuration in the log of a leader, as far as it is known.
func (s *raftState) configurationOf(t *termState) *configuration {
	newest := s.configurations[0]
	for _, c := range s.configurations[1:] {
		term, sent := t.log[c.index]
		if !sent {
			term = s.committed[c.index].term
		}
		if term == c.term && c.index >= newest.index {
			newest = c
		}
	}
	return newest
}

// committedConfiguration returns the newest committed configuration.
func (s *raftState) committedConfiguration() *configuration {
	return s.committedConfigurationBefore(math.MaxUint64)
}

// committedConfigurationBefore returns the newest committed configuration whose index is below
// index.
func (s *raftState) committedConfigurationBefore(index uint64) *configuration {
	newest := s.configurations[0]
	for _, c := range s.configurations[1:] {
		if s.committed[c.index].term == c.term && c.index >= newest.index && c.index < index {
			newest = c
		}
	}
	return newest
}

// votesSince returns the index of the first entry, committed or not, that makes the replica a
// voter. It returns 0 for the shard's initial voters.
func (s *raftState) votesSince(name string) uint64 {
	since := uint64(math.MaxUint64)
	for _, c := range s.configurations {
		if slices.Contains(c.voters, name) {
			since = min(since, c.index)
		}
	}
	return since
}

// Voters lists the replicas that vote in a shard, by the newest committed configuration.
func (t *Tap) Voters(shard wire.Shard) []string {
	return t.shards.get(shard).known.committedConfiguration().voters
}

// Learners lists the non-voting members of the newest committed configuration.
func (t *Tap) Learners(shard wire.Shard) []string {
	return t.shards.get(shard).known.committedConfiguration().learners
}

// PossibleVoters lists the sets of voters that some replica of the shard may currently be using:
// those of the committed configuration and of all later ones. It also lists each set extended by
// one of its learners, because a leader may have promoted that learner without having sent the
// change yet.
func (t *Tap) PossibleVoters(shard wire.Shard) (sets [][]string) {
	s := t.shards.get(shard)
	committed := s.known.committedConfiguration()
	for _, c := range s.known.configurations {
		if c.index < committed.index {
			continue
		}
		sets = append(sets, c.voters)
		for _, learner := range c.learners {
			if !slices.Contains(t.report.config.NonVoting, NodeOf(learner)) {
				sets = append(sets, append(slices.Clone(c.voters), learner))
			}
		}
	}
	return sets
}

// hasElected reports whether a candidate has the votes of a majority in the term. The tap does not
// know which configuration the candidate used, so a majority of any configuration is enough. A
// former leader may also be using a change that it has never sent, with which it needs one vote
// fewer; see commitsAfterChange.
func (s *raftState) hasElected(candidate string, term uint64) bool {
	hasLed := false
	for _, t := range s.terms {
		hasLed = hasLed || (t.term < term && t.leader == candidate)
	}
	return slices.ContainsFunc(s.configurations, func(c *configuration) bool {
		needed := c.quorum()
		if hasLed && len(c.voters)%2 == 0 {
			needed--
		}
		return s.votesFor(c, candidate, term) >= needed
	})
}

// votesText describes the votes for a candidate.
func (s *raftState) votesText(candidate string, term uint64) string {
	c := s.committedConfiguration()
	return fmt.Sprintf("%d votes of %d voters", s.votesFor(c, candidate, term), len(c.voters))
}

// replicasOn lists the replicas that a node has or had, as far as they are known.
func (s *raftState) replicasOn(node string) []string {
	list := []string{node}
	for id := range s.nodes {
		if id != node && NodeOf(id) == node {
			list = append(list, id)
		}
	}
	slices.Sort(list)
	return list
}
