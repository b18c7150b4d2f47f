package tap

import "encoding/binary"

// The control connections of kvorum's peer port. A frame has a kind, the number of a request and
// three other numbers, in big-endian order. This code is separate from kvorum's own on purpose.
const (
	kindControl       = 3
	controlFrameBytes = 1 + 4*8
	controlConfirm    = 1
	controlReadIndex  = 2
	controlProbe      = 5    // its last number is the length of the padding that follows
	controlReply      = 0x80 // added to the kind of the request
	// its numbers: 1 if a majority has confirmed the leader, the term, and the commit index
	readIndexReply = controlReadIndex | controlReply
)

// controlled decodes one frame of the node that accepted the connection. It returns its length, or
// 0 if it is not complete.
func (c *connection) controlled(b []byte) int {
	length := c.recordControl(b)
	if length == 0 {
		return 0
	}
	if b[0] == readIndexReply && controlNumber(b, 1) == 1 {
		c.shards.get(c.greeting.shard).checkReadIndex(c.greeting.to, c.greeting.from, controlNumber(b, 2), controlNumber(b, 3))
	}
	return length
}

func controlNumber(frame []byte, i int) uint64 { return binary.BigEndian.Uint64(frame[1+8*i:]) }

// checkReadIndex checks the commit index that a leader sends to a follower for its reads. The
// follower treats it as committed if its own entry with this index is of the leader's term.
func (s *shard) checkReadIndex(leader, follower string, term, index uint64) {
	t := s.known.terms[term]
	if t != nil && index > s.known.node(leader).commitIndex {
		s.advance(t) // see checkCommitIndex
	}
	if told := s.known.node(leader).commitIndex; index > told && (t == nil || !s.known.commitsAfterChange(t, index)) {
		s.fail("raft-commit", "%s, which leads in term %d, tells %s for a read that %d is committed, and may know that of %d only", leader, term, follower, index, told)
	}
	if t != nil {
		s.announced(t, index)
		if have, ok := t.log[index]; ok && have != term {
			s.fail("raft-commit", "%s, which leads in term %d, tells %s for a read that %d is committed, where its entry is of term %d", leader, term, follower, index, have)
		}
	}
	s.known.node(follower).commitIndex = max(s.known.node(follower).commitIndex, index)
}
