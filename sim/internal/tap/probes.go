package tap

// appendProbes counts the probes that a request with entries or a commit index reaches.
func (s *shard) appendProbes(t *termState, q *request) {
	to := s.known.node(q.to)
	switch {
	case len(q.Entries) == 0:
		s.report.reach("commit index told without entries")
	case len(q.Entries) == 1:
		s.report.reach("one entry sent")
	default:
		s.report.reach("several entries sent at once")
	}
	if len(q.Entries) >= 64 {
		s.report.reach("64 entries or more in one message")
	}
	if len(q.Entries) > 1 && s.known.commit > q.PrevLogEntry+100 {
		s.report.reach("several entries sent to a node that is a hundred behind")
	}
	if t.deposed && len(q.Entries) > 0 {
		s.report.reach("entries sent by a deposed leader")
	}
	if len(q.Entries) > 0 && q.Entries[0].Index <= t.acknowledged[q.to] {
		s.report.reach("entries sent again that were acknowledged in the same term")
	}
	if to.conflict(q) > 0 {
		s.report.reach("follower has to drop a suffix")
		if to.last() > q.PrevLogEntry+uint64(len(q.Entries)) {
			s.report.reach("follower has to drop more than it gets")
		}
	}
	if q.LeaderCommitIndex > 0 && q.LeaderCommitIndex < s.known.commit && t.term == s.known.highest {
		s.report.reach("leader does not know yet what is committed")
	}
	if len(q.Entries) > 0 && to.starts > 1 && q.Entries[0].Index <= to.last() {
		s.report.reach("entries sent again to a node that restarted")
	}
}

// lagProbes counts how far followers are behind, after an acknowledgement.
func (s *shard) lagProbes(t *termState) {
	for _, v := range s.known.configurationOf(t).voters {
		if v == t.leader {
			continue
		}
		switch behind := s.known.commit - min(s.known.commit, s.known.node(v).last()); {
		case behind == 0:
		case behind == 1:
			s.report.reach("follower behind the commit index by one entry")
		case behind >= 100:
			s.report.reach("follower behind the commit index by a hundred entries or more")
		}
	}
}

// refused counts the probe for the reason why a follower rejected a request.
func (s *shard) refused(q *request, a *reply) {
	switch {
	case a.Term > q.Term:
		s.report.reach("leader learns from a reply that it is deposed")
	case q.kind == installSnapshot:
		s.report.reach("InstallSnapshot refused")
	case a.NoRetryBackoff:
		s.report.reach("entries refused: the follower's log does not fit")
	default:
		s.report.reach("entries refused: the follower could not store them")
	}
}

// Doc describes an oracle or a probe.
type Doc struct{ Name, Text string }

// Oracles lists the checks of this package.
func Oracles() []Doc {
	return []Doc{
		{
			"raft-protocol",
			"every message on a Raft connection can be decoded, and each node sends only in its own name (wire)",
		},
		{"raft-one-leader", "in each term, at most one node sends entries, heartbeats or snapshots"},
		{"raft-election", "a leader got the votes of a majority before it leads"},
		{"raft-append-only", "a leader only appends to its log during its term"},
		{
			"raft-log-matching",
			"two entries with the same index and term are equal, and so are the entries before them. " +
				"Entries have no gaps, and terms never decrease",
		},
		{
			"raft-committed-changed",
			"a committed entry is in the log of every later leader, and no other entry is ever committed at its index",
		},
		{
			"raft-commit",
			"a leader's commit index never decreases. It covers only entries that a majority has acknowledged, " +
				"the last one of the leader's own term, or entries of which the leader had learnt before that they " +
				"are committed. Followers get no higher index for their reads (invariant I11)",
		},
		{
			"read-witness",
			"no replica confirms a term for a read after it has left that term. A leader says that a majority has " +
				"confirmed it only if no later leader was there before it was asked. It leaves the counting only to " +
				"a replica that has its term and its members (rules W1 to W5)",
		},
		{
			"raft-disruption",
			"a node skips the pre-vote only if a leader has asked it to, or a majority suspects the leader (rule F3)",
		},
		{"raft-term-back", "a node never sends a lower term than before, not even after a restart"},
		{"raft-vote-twice", "a node votes only once in a term; a candidate's vote for itself counts"},
		{
			"raft-vote-stale",
			"a node votes only for a candidate whose log is at least as up to date as what the node has acknowledged",
		},
		{"raft-forgot", "a candidate still has everything that it has acknowledged"},
		{
			"raft-reply",
			"a positive reply has the term of its request, and no node accepts entries or a snapshot of a later term " +
				"than that of the request (guard G15)",
		},
		{"raft-snapshot", "a snapshot that is sent ends at a committed entry, has its term, and can be restored"},
		{
			"raft-removed",
			"a replica that was removed from its shard is never added again under its id. " +
				"When its node has deleted it, it never takes part again",
		},
		{
			"move-caught-up",
			"a learner gets a vote only after it was sent all entries that were committed before it was added",
		},
		{
			"move-keeps-voters",
			"a voter is removed only if as many others stay as the lowest number of replicas that was asked for, " +
				"or if the disk of its node was damaged",
		},
		{"read-replica-votes", "no replica on a non-voting node gets a vote"},
		{
			"raft-wrong-disk",
			"nodes do not exchange messages with a node whose disk was emptied or belongs to another node",
		},
		{
			"durable-promise",
			"what a node has promised (its term, its vote, entries that it acknowledged or, as leader, " +
				"announced as committed) is durable on its disk. Checked after crashes and at random acknowledgements",
		},
	}
}

// Probes lists the situations that this package counts.
func Probes() []Doc {
	return []Doc{
		{
			"acknowledgement compared with the disk",
			"what a node acknowledged was looked up in the durable data of its disk",
		},
		{
			"candidate lost a vote to a stale log",
			"a node refused its vote because the candidate's log was older than its own",
		},
		{"candidate of an old term denied", "a node refused its vote because it was in a later term"},
		{"candidate restarted", "a node stopped between its request for votes and the end of the election"},
		{"commit index told without entries", "a leader sent its commit index in a message without entries"},
		{
			"committed by a leader that was deposed already",
			"an entry was committed by an acknowledgement that arrived after a later leader had begun",
		},
		{"connection ended with bytes under way", "a Raft connection ended before all sent bytes had arrived"},
		{"connection ended within a reply", "a connection ended after a part of a reply"},
		{"connection ended within a request", "a connection ended after a part of a request"},
		{"disk has a term that the node has not named yet", "a node had stored a new term and not sent it yet"},
		{"election lost and tried again", "nobody won an election, and the same node tried again in the next term"},
		{"entries refused: the follower could not store them", "a follower refused entries because its disk failed"},
		{
			"entries refused: the follower's log does not fit",
			"a follower refused entries because the entry before them was missing or different",
		},
		{
			"entries sent again that were acknowledged in the same term",
			"a leader sent acknowledged entries again, for example because the acknowledgement was lost",
		},
		{
			"entries sent again to a node that restarted",
			"a leader sent entries to a restarted node that already had them",
		},
		{"entries sent and never acknowledged", "the connection ended before the reply"},
		{"entries sent by a deposed leader", "a leader sent entries although a later leader had already sent messages"},
		{
			"entry of a former term committed",
			"an entry of an earlier term was committed together with an entry of the current term",
		},
		{
			"follower behind the commit index by a hundred entries or more",
			"a follower lacked at least 100 committed entries",
		},
		{"follower behind the commit index by one entry", "a follower lacked exactly one committed entry"},
		{"follower has to drop a suffix", "a follower had entries that the leader does not have, and must delete them"},
		{"follower has to drop more than it gets", "the same, and its log becomes shorter than before"},
		{
			"64 entries or more in one message",
			"a leader sent at least 64 entries at once to a follower that was behind",
		},
		{"handshake refused", "a node refused a connection, for example because it had no replica of the shard yet"},
		{"heartbeat", "a leader sent a message without entries or commit index"},
		{"heartbeat of a deposed leader", "a leader that does not know yet of a later leader sent a heartbeat"},
		{"index used again in another term", "two leaders had different entries at the same index"},
		{"InstallSnapshot refused", "a follower refused a snapshot because it came too late or could not be stored"},
		{
			"InstallSnapshot sent",
			"a leader sent a snapshot because it no longer had the entries that a follower needed",
		},
		{
			"late InstallSnapshot: the follower has more",
			"a snapshot arrived at a follower that already had newer entries (guard G5)",
		},
		{"leader deposed", "a later leader sent its first message"},
		{
			"leader deposed before it committed anything",
			"a leader was replaced before any entry of its term was committed",
		},
		{
			"leader deposed with entries that are not committed",
			"a leader was replaced while it had uncommitted entries",
		},
		{
			"leader does not know yet what is committed",
			"a leader sent a commit index that was lower than what was committed",
		},
		{"leader elected", "a new leader sent its first message"},
		{"leader elected again", "the same node was elected twice in a row"},
		{"leader learns from a reply that it is deposed", "a follower's reply had a later term"},
		{"leader restarted", "the current leader stopped and started again"},
		{"election because a majority suspects the leader", "the followers replaced a dead, silent or slow leader"},
		{"commit notice", "the leader of a quiet shard told a follower its commit index"},
		{"progress of a long message reported", "a Raft message took longer than a fifth of --rpc-timeout"},
		{"leadership transfer asked for (TimeoutNow)", "a leader asked another node to take over"},
		{
			"majority has entries of former terms only, not committed",
			"a majority had entries of earlier terms that were not committed yet (figure 8 of the Raft paper)",
		},
		{"members of a shard changed", "a shard got or lost a replica, or one began to vote"},
		{"shard with five voters", "a shard got its fifth voter"},
		{"shard with a read replica", "a shard got a replica on a non-voting node"},
		{"node restarted", "a node started again"},
		{"one entry sent", "a leader sent a message with one entry"},
		{"connection with TLS", "nodes with a secret connected to each other"},
		{"pipelined request", "a leader sent a request before the previous one was answered"},
		{"pre-vote asked for", "a node without a leader asked whether it could win an election"},
		{"pre-vote denied", "a node answered no, for any reason"},
		{"pre-vote denied to a stale log", "a node answered no because the other log was older than its own"},
		{"pre-vote granted", "a node answered yes; a real election may follow"},
		{"request answered by an error", "a node answered a request with an error"},
		{"request never answered", "the connection ended before the reply"},
		{"several entries committed at once", "one acknowledgement committed several entries"},
		{"several entries sent at once", "a leader sent a message with several entries"},
		{"snapshot sent as a whole", "a snapshot was sent completely"},
		{"snapshot stream cut midway", "a connection ended after a part of a snapshot"},
		{"term jumped by more than 3", "the term of a node rose by more than 3 between two of its messages"},
		{"term without a leader", "nobody won the election of a term between two leaders"},
		{"vote asked for", "a candidate asked for a vote"},
		{
			"vote asked for in a leadership transfer",
			"a candidate asked for votes because the leader had told it to take over",
		},
		{"vote denied", "a node refused its vote, for any reason"},
		{
			"vote denied because it was given to another",
			"a node refused its vote because it had voted for another candidate in this term",
		},
		{"vote denied for a leader that is known", "a node refused its vote because it had a leader"},
		{"vote granted", "a node voted for a candidate"},
		{"vote granted after the election was won", "a vote arrived after the candidate already had a majority"},
		{"replica deleted after its removal", "a node deleted a replica that its shard had removed"},
		{
			"vote granted to another than the term's leader",
			"a node voted for a candidate that did not become leader of the term",
		},
		{"vote request never answered", "the connection ended before the reply"},
		{"vote split: several candidates in one term", "several nodes were candidates in the same term"},
		{
			"witnesses counted by a replica without a vote",
			"such a replica asked the leader and other voters for a read",
		},
		{
			"several entries sent to a node that is a hundred behind",
			"a leader sent several entries at once to a follower that was at least a hundred entries behind",
		},
	}
}
