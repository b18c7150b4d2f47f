package tap

import "slices"

// A replica moves in three changes of the members: a new one is added as a learner, it gets a vote,
// and an old one is removed. Raft is safe in any order, so clients notice a wrong one only if
// further replicas fail just then. These checks see it in the log.

// AllowVoters says that somebody has asked for so many voters of each shard. From now on a move may
// leave that few, whatever the reply is.
func (t *Tap) AllowVoters(replicas int) { t.report.fewestVoters = min(t.report.fewestVoters, replicas) }

// progress is how far a replica that began without a log can be.
type progress struct {
	// The commit index before the first message to it. It learns from this message whom to ask for
	// a read, and has caught up only after a read. Later entries may be missing for good reasons.
	needed uint64
	// All entries up to this index were sent to it. Replies would not do: it may have applied
	// entries whose acknowledgement was never sent.
	sent uint64
}

// checkReadReplicas looks at the members on non-voting nodes. That these cannot lead or count for a
// majority follows: the other checks count only voters.
func (s *shard) checkReadReplicas(c *configuration) {
	isNonVoting := func(id string) bool { return slices.Contains(s.report.config.NonVoting, NodeOf(id)) }
	if i := slices.IndexFunc(c.voters, isNonVoting); i >= 0 {
		s.fail("read-replica-votes", "entry %d gives %s a vote, and its node is non-voting", c.index, c.voters[i])
	}
	if slices.ContainsFunc(c.learners, isNonVoting) {
		s.report.reach("shard with a read replica")
	}
}

// checkMove compares a new configuration with those before it in the log.
func (s *shard) checkMove(c *configuration) {
	earlier := s.known.configurationsBefore(c)
	if len(earlier) == 0 {
		return
	}
	before := earlier[0]
	for _, id := range slices.Concat(c.voters, c.learners) {
		if !before.has(id) && slices.ContainsFunc(earlier, func(old *configuration) bool { return old.has(id) }) {
			s.fail("raft-removed", "%s was removed, and entry %d adds it again", id, c.index)
		}
	}
	for _, id := range c.voters {
		if !slices.Contains(before.voters, id) {
			s.checkPromotion(id, c)
		}
	}
	for _, id := range before.voters {
		if !slices.Contains(c.voters, id) && len(c.voters) < s.report.fewestVoters && !s.report.lostData[NodeOf(id)] {
			s.fail("move-keeps-voters", "entry %d removes %s, which has lost no data, and leaves only the voters %q", c.index, id, c.voters)
		}
	}
}

func (s *shard) checkPromotion(id string, c *configuration) {
	switch p := s.known.progress[id]; {
	case p == nil:
		s.fail("move-caught-up", "entry %d gives %s a vote, and nothing was sent to it", c.index, id)
	case p.sent < p.needed:
		s.fail("move-caught-up", "entry %d gives %s a vote. It can have entries up to %d only, and %d were committed before it was added", c.index, id, p.sent, p.needed)
	}
}

func (c *configuration) has(id string) bool {
	return slices.Contains(c.voters, id) || slices.Contains(c.learners, id)
}
