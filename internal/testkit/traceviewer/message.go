package traceviewer

import (
	"fmt"

	"github.com/kvorum/kvorum/client/wire"
)

// Kind says what a request asks for. A reply has the kind of its request.
type Kind uint8

// The kinds of messages.
const (
	Heartbeat Kind = iota
	Entries
	Snapshot
	PreVote
	Vote
	Transfer  // a leader asks another replica to take over the leadership
	Confirm   // a leader checks that it still leads, before it answers a read
	ReadIndex // a follower asks the leader which log entry a read must wait for
)

// Message is a request or reply between two replicas of a shard. It holds only numbers and names,
// so it is cheap enough to record in every run.
type Message struct {
	Kind        Kind
	Reply, Yes  bool
	Shard       wire.Shard
	From, To    string
	Term        uint64
	First, Last uint64 // range of log entries
	Sent        int64
	Arrived     int64 // 0 if the message never arrived
}

// String describes the message in a sentence.
func (m *Message) String() string {
	words := m.words()
	format := words[0]
	switch {
	case m.Reply && m.Yes:
		format = words[1]
	case m.Reply:
		format = words[2]
	}
	text := m.From + " " + fmt.Sprintf(format, m.To)
	if m.Term > 0 {
		text += fmt.Sprintf(" in term %d", m.Term)
	}
	return text
}

// words returns the format strings for the request, a positive reply and a negative reply. %s
// stands for the receiver.
func (m *Message) words() [3]string {
	last := fmt.Sprintf("log entry %d", m.Last)
	switch m.Kind {
	case Entries:
		entries := last
		if m.First < m.Last {
			entries = fmt.Sprintf("log entries %d to %d", m.First, m.Last)
		}
		return [3]string{
			"sends %s " + entries + " as leader", "tells %s that it has stored " + entries,
			"refuses " + entries + " from %s",
		}
	case Snapshot:
		return [3]string{
			"sends %s a snapshot up to " + last,
			"tells %s that it has stored the snapshot up to " + last,
			"refuses the snapshot from %s",
		}
	case PreVote:
		return [3]string{"asks %s whether it would get a vote", "would vote for %s", "would not vote for %s"}
	case Vote:
		return [3]string{"votes for itself and asks %s for a vote", "votes for %s", "refuses to vote for %s"}
	case Transfer:
		return [3]string{
			"asks %s to become leader",
			"answers the request of %s to become leader",
			"answers the request of %s to become leader",
		}
	case Confirm:
		return [3]string{
			"asks %s to confirm its term for a read", "confirms the term of %s", "does not confirm the term of %s",
		}
	case ReadIndex:
		return [3]string{
			"asks %s which log entry a read must wait for",
			"tells %s that the read must wait for " + last,
			"cannot tell %s what the read must wait for",
		}
	}
	return [3]string{"sends %s a heartbeat as leader", "accepts the heartbeat of %s", "refuses the heartbeat of %s"}
}

// OfLeader reports whether only a leader sends such a message.
func (m *Message) OfLeader() bool {
	return !m.Reply && (m.Kind == Heartbeat || m.Kind == Entries || m.Kind == Snapshot)
}

// group selects the colour of a message.
func (m *Message) group() string {
	switch m.Kind {
	case Entries, Snapshot:
		return "entries"
	case PreVote, Vote, Transfer:
		return "election"
	case Confirm, ReadIndex:
		return "read"
	}
	return "heartbeat"
}
