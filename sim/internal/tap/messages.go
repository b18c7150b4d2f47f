package tap

// Message is a kind of Raft message at which a fault can begin.
type Message int

// The kinds of messages, see sim/SCHEDULE.md.
const (
	VoteAsked Message = iota + 1
	VoteGranted
	EntriesSent
	EntriesConflict // the follower must delete entries
	EntriesTaken
	SnapshotSent
	SnapshotTaken
	TimeoutNowSent
	FirstMessageOfLeader
)

// words describes the message from the view of its sender and of its receiver.
func (m Message) words() (sender, receiver string) {
	switch m {
	case VoteAsked:
		return "asks for a vote", "is asked for a vote"
	case VoteGranted:
		return "grants a vote", "is granted a vote"
	case EntriesSent:
		return "sends entries", "gets entries"
	case EntriesConflict:
		return "sends a conflicting entry", "gets a conflicting entry"
	case EntriesTaken:
		return "takes entries", "has its entries taken"
	case SnapshotSent:
		return "sends a snapshot", "gets a snapshot"
	case SnapshotTaken:
		return "takes a snapshot", "has its snapshot taken"
	case TimeoutNowSent:
		return "sends TimeoutNow", "gets TimeoutNow"
	case FirstMessageOfLeader:
		return "begins to lead", "hears a new leader"
	}
	return "", ""
}

// Sender describes what the sender of the message does.
func (m Message) Sender() string {
	sender, _ := m.words()
	return sender
}

// Receiver describes what happens to the receiver of the message.
func (m Message) Receiver() string {
	_, receiver := m.words()
	return receiver
}

// MessageEvents lists the descriptions of all messages, for senders and receivers.
func MessageEvents() (list []string) {
	for m := VoteAsked; m <= FirstMessageOfLeader; m++ {
		list = append(list, m.Sender(), m.Receiver())
	}
	return list
}

// taken is the follower's reply that it has accepted the request.
func (q *request) taken() Message {
	if q.kind == installSnapshot {
		return SnapshotTaken
	}
	return EntriesTaken
}

// messageOf returns the kind of a request. It must be called after the shard has recorded the
// request, and before the receiver has.
func (s *raftState) messageOf(q *request) (Message, bool) {
	switch {
	case q.kind == requestVote:
		return VoteAsked, true
	case q.kind == timeoutNow:
		return TimeoutNowSent, true
	case q.kind == installSnapshot:
		return SnapshotSent, true
	case q.kind != appendEntries:
		return 0, false
	}
	if t := s.terms[q.Term]; t != nil && !t.contacted[q.to] {
		t.contacted[q.to] = true
		return FirstMessageOfLeader, true
	}
	if s.node(q.to).conflict(q) > 0 {
		return EntriesConflict, true
	}
	return EntriesSent, len(q.Entries) > 0
}
