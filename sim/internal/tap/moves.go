package tap

import "slices"

// A replica moves in three membership changes: a new replica is added as a learner, it is promoted
// to a voter, and the old replica is removed. Raft is safe with any order of these changes, so
// clients would notice a wrong order only if more replicas failed at just that time. The checks in
// this file detect a wrong order directly in the log.

// AllowVoters tells the tap that an administrator has requested this number of voters for each
// shard. From now on a move may leave that few voters, regardless of how the request was answered.
func (t *Tap) AllowVoters(replicas int) { t.report.fewestVoters = min(t.report.fewestVoters, replicas) }

// progress tracks how far a replica that began with an empty log can have caught up.
type progress struct {
	// needed is the commit index before the first message to the replica. The replica must have the
	// entries up to this index before it is promoted: it learns from that message whom to ask for a
	// read, and it counts as caught up only after such a read. It may legitimately lack later
	// entries.
	needed uint64
	// sent is the index up to which all entries were sent to the replica. Acknowledgements cannot
	// be used instead, because the replica may have applied entries whose acknowledgement was never
	// sent.
	sent uint64
}

// checkReadReplicas checks that no replica on a non-voting node is a voter. The other checks count
// only voters, so this also ensures that such a replica neither leads nor counts towards a
// majority.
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
			s.fail("move-keeps-voters", "entry %d removes %s, which has lost no data, and leaves only the voters %q",
				c.index, id, c.voters)
		}
	}
}

func (s *shard) checkPromotion(id string, c *configuration) {
	switch p := s.known.progress[id]; {
	case p == nil:
		s.fail("move-caught-up", "entry %d gives %s a vote, and nothing was sent to it", c.index, id)
	case p.sent < p.needed:
		s.fail("move-caught-up",
			"entry %d gives %s a vote. It can have entries up to %d only, and %d were committed before it was added",
			c.index, id, p.sent, p.needed)
	}
}

func (c *configuration) has(id string) bool {
	return slices.Contains(c.voters, id) || slices.Contains(c.learners, id)
}
