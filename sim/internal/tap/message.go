package tap

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/hashicorp/go-msgpack/v2/codec"
)

// Kinds of requests: the byte before each request, as in hashicorp/raft.
const (
	appendEntries   = 0
	requestVote     = 1
	installSnapshot = 2
	timeoutNow      = 3
	requestPreVote  = 4
)

// request has the fields of all requests.
type request struct {
	ProtocolVersion int
	ID, Addr        []byte
	Term            uint64
	Leader          []byte // append, install
	PrevLogEntry    uint64 // append
	PrevLogTerm     uint64
	Entries         []*logEntry
	LeaderCommitIndex,
	LastLogIndex, LastLogTerm uint64 // vote, pre-vote, install
	Candidate          []byte // vote
	LeadershipTransfer bool
	SnapshotVersion    int // install
	Peers              []byte
	Configuration      []byte
	ConfigurationIndex uint64
	Size               int64

	kind         byte
	from, to     string
	minReplyTerm uint64 // highest term in the receiver's replies before this was sent
	wrongDisk    string // name of the sender or receiver if it had a wrong disk when this was sent
}

// reply has the fields of all replies.
type reply struct {
	ProtocolVersion         int
	ID, Addr                []byte
	Term                    uint64
	LastLog                 uint64
	Success, NoRetryBackoff bool
	Peers                   []byte
	Granted                 bool
}

// logEntry is an entry as it is sent.
type logEntry struct {
	Index, Term uint64
	Type        uint8
	Data        []byte
	Extensions  []byte
	AppendedAt  []byte // for information only; not compared
}

func (e *logEntry) same(o *logEntry) bool {
	return e.Type == o.Type && bytes.Equal(e.Data, o.Data) && bytes.Equal(e.Extensions, o.Extensions)
}

// decoder decodes complete messages.
type decoder struct{ handle codec.MsgpackHandle }

func newDecoder() *decoder {
	d := &decoder{}
	d.handle.ErrorIfNoField = true // an unknown field may need a check
	d.handle.TimeNotBuiltin = true
	return d
}

func (d *decoder) decode(b []byte, out any) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("decoder: %v", p)
		}
	}()
	return codec.NewDecoderBytes(b, &d.handle).Decode(out)
}

func (d *decoder) request(kind byte, b []byte) (*request, error) {
	q := &request{kind: kind}
	if err := d.decode(b, q); err != nil {
		return nil, err
	}
	if q.kind != timeoutNow && q.Term == 0 {
		return nil, errors.New("a request without a term")
	}
	if q.Size < 0 {
		return nil, errors.New("a snapshot of negative size")
	}
	for _, e := range q.Entries {
		if e == nil {
			return nil, errors.New("an empty log entry")
		}
	}
	return q, nil
}

func (d *decoder) reply(b []byte) (*reply, error) {
	if len(b) == 1 && b[0] == 0xc0 { // some replies of hashicorp/raft have only an error
		return nil, nil
	}
	r := &reply{}
	return r, d.decode(b, r)
}

func (d *decoder) text(b []byte) (string, error) {
	var s string
	return s, d.decode(b, &s)
}

// heartbeat reports whether the request is a heartbeat, which has only a term.
func (q *request) heartbeat() bool {
	return q.kind == appendEntries && q.PrevLogEntry == 0 && q.PrevLogTerm == 0 && len(q.Entries) == 0 &&
		q.LeaderCommitIndex == 0
}

// latestTerm is the term of the last entry or of the snapshot in the request, or 0 if there is
// none.
func (q *request) latestTerm() uint64 {
	if q.kind == appendEntries && len(q.Entries) == 0 {
		return 0
	}
	return q.end().term
}

// previous is the position before the entries of an AppendEntries, or the end of a snapshot. The
// follower's log reaches at least to it after it has accepted the request.
func (q *request) previous() position {
	if q.kind == installSnapshot {
		return position{q.LastLogIndex, q.LastLogTerm}
	}
	return position{q.PrevLogEntry, q.PrevLogTerm}
}

// end is the end of the follower's log as far as the request determines it.
func (q *request) end() position {
	if n := len(q.Entries); n > 0 {
		return position{q.Entries[n-1].Index, q.Entries[n-1].Term}
	}
	return q.previous()
}

func (q *request) String() string {
	switch q.kind {
	case appendEntries:
		return fmt.Sprintf("AppendEntries of %s to %s, term %d, after %d (term %d), %d entries, commit index %d",
			q.from, q.to, q.Term, q.PrevLogEntry, q.PrevLogTerm, len(q.Entries), q.LeaderCommitIndex)
	case requestVote:
		return fmt.Sprintf("RequestVote of %s to %s, term %d, log ends at %d (term %d)",
			q.from, q.to, q.Term, q.LastLogIndex, q.LastLogTerm)
	case installSnapshot:
		return fmt.Sprintf("InstallSnapshot of %s to %s, term %d, up to %d (term %d)",
			q.from, q.to, q.Term, q.LastLogIndex, q.LastLogTerm)
	case timeoutNow:
		return fmt.Sprintf("TimeoutNow of %s to %s", q.from, q.to)
	}
	return fmt.Sprintf("RequestPreVote of %s to %s, term %d", q.from, q.to, q.Term)
}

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

// taken returns the kind of message with which a follower accepts the request.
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
