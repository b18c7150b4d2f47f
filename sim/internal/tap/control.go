package tap

import (
	"encoding/binary"
	"slices"
)

// These constants describe the control connections of kvorum's peer port. A frame consists of a
// kind byte, a request number and four more numbers, all big-endian. The tap deliberately does not
// share this code with kvorum.
const (
	kindControl       = 3
	controlFrameBytes = 1 + 5*8
	controlConfirm    = 1
	controlReadIndex  = 2
	controlProbe      = 5    // its third number is the length of the padding that follows
	controlSuspicion  = 7    // its second number is the term of the suspected leader
	controlCommit     = 8    // its second and third number are the leader's term and commit index
	controlReply      = 0x80 // added to the kind of the request
	// The first three numbers of a readIndexReply are the answer, the term, and the commit index.
	readIndexReply = controlReadIndex | controlReply

	answerYes      = 1 // for a ReadIndex request: a majority has confirmed the leader's term
	answerWitness  = 3 // the asking replica may collect the majority's confirmations itself
	answerSuspects = 3 // this answer to controlSuspicion, and any higher one, says that the replica suspects
)

// readQuestion is a request on a control connection, and what was known when it was sent.
type readQuestion struct {
	term, configuration uint64 // the term and the configuration index named in the request
	repliedTerm         uint64 // the highest term with which the receiver had replied
	leaderTerm          uint64 // the highest term that had a leader
}

// controlRequest decodes one frame of the node that opened the connection. It returns its length,
// or 0 if it is not complete.
func (c *connection) controlRequest(b []byte) int {
	length := c.recordControl(b)
	if length > 0 && b[0] == controlCommit {
		s := c.shards.get(c.greeting.shard)
		s.report.reach("commit notice")
		s.checkReadIndex(c.greeting.from, c.greeting.to, controlNumber(b, 2), controlNumber(b, 3))
	}
	if length == 0 || !slices.Contains([]byte{controlConfirm, controlReadIndex, controlSuspicion}, b[0]) {
		return length
	}
	known := c.shards.get(c.greeting.shard).known
	q := readQuestion{controlNumber(b, 2), controlNumber(b, 3), known.node(c.greeting.to).repliedTerm, known.highest}
	c.questions[controlNumber(b, 0)] = q
	return length
}

// controlled decodes and checks one reply frame from the node that accepted the connection. It
// returns the frame's length, or 0 if the frame is not complete.
func (c *connection) controlled(b []byte) int {
	length := c.recordControl(b)
	if length == 0 || !slices.Contains([]byte{controlConfirm, controlReadIndex, controlSuspicion}, b[0]^controlReply) {
		return length
	}
	s, from, to := c.shards.get(c.greeting.shard), c.greeting.from, c.greeting.to
	q := c.questions[controlNumber(b, 0)]
	answer := controlNumber(b, 1)
	term := controlNumber(b, 2)
	index := controlNumber(b, 3)
	delete(c.questions, controlNumber(b, 0))
	switch {
	case b[0] == controlSuspicion|controlReply:
		if n := s.known.node(from); answer >= answerSuspects && !slices.Contains(n.suspectsWith[q.term], to) {
			n.suspectsWith[q.term] = append(n.suspectsWith[q.term], to)
		}
	case b[0] != readIndexReply && answer == answerYes:
		s.checkWitness(to, q.term, q)
	case b[0] == readIndexReply && answer == answerYes:
		s.checkReadIndex(to, from, term, index)
		if term < q.leaderTerm {
			s.fail("read-witness",
				"%s tells %s that a majority is in term %d, but term %d had a leader before it was asked",
				to, from, term, q.leaderTerm)
		}
	case b[0] == readIndexReply && answer == answerWitness:
		s.checkReadIndex(to, from, term, index)
		s.checkWitness(to, term, q)
		s.checkAsker(from, term, index, q)
	}
	return length
}

func controlNumber(frame []byte, i int) uint64 { return binary.BigEndian.Uint64(frame[1+8*i:]) }

// checkWitness checks a witness, which is a replica that confirms for a read that it is still in
// the given term. The replica must not have replied with a higher term before it was asked.
func (s *shard) checkWitness(name string, term uint64, q readQuestion) {
	if term < q.repliedTerm {
		s.fail("read-witness", "%s says for a read that it is in term %d, and had replied with %d before it was asked",
			name, term, q.repliedTerm)
	}
}

// checkAsker checks a leader's decision to let the asking replica collect the confirmations for a
// read at index itself. The replica must be in the leader's term and must know the current voters.
func (s *shard) checkAsker(name string, term, index uint64, q readQuestion) {
	if q.term != term {
		s.fail("read-witness", "%s may count witnesses of term %d for a leader of term %d", name, q.term, term)
	}
	committed := s.known.committedConfigurationBefore(index + 1)
	counted := s.known.committedConfigurationBefore(q.configuration + 1)
	// The first configuration may list its voters in another order than the log does.
	isCurrent := func(c *configuration) bool {
		return c.index >= committed.index &&
			slices.Equal(slices.Sorted(slices.Values(c.voters)), slices.Sorted(slices.Values(counted.voters)))
	}
	if q.configuration < committed.index && !slices.ContainsFunc(s.known.configurations, isCurrent) {
		s.fail("read-witness", "%s may count witnesses among the voters of entry %d, but entry %d has other voters",
			name, q.configuration, committed.index)
	}
	if !slices.Contains(committed.voters, name) {
		s.report.reach("witnesses counted by a replica without a vote")
	}
}

// checkReadIndex checks the commit index that a leader sends to a follower for its reads, or in a
// commit notice. The follower treats it as committed if its own entry with this index is of the
// leader's term.
func (s *shard) checkReadIndex(leader, follower string, term, index uint64) {
	t := s.known.terms[term]
	if t != nil && index > s.known.node(leader).commitIndex {
		s.advance(t) // see checkCommitIndex
	}
	if told := s.known.node(leader).commitIndex; index > told && (t == nil || !s.known.commitsAfterChange(t, index)) {
		s.fail("raft-commit",
			"%s, which leads in term %d, tells %s outside Raft that %d is committed, and may know that of %d only",
			leader, term, follower, index, told)
	}
	if t != nil {
		s.announced(t, index)
		if have, ok := t.log[index]; ok && have != term {
			s.fail("raft-commit",
				"%s, which leads in term %d, tells %s outside Raft that %d is committed, where its entry is of term %d",
				leader, term, follower, index, have)
		}
	}
	s.known.node(follower).commitIndex = max(s.known.node(follower).commitIndex, index)
}
