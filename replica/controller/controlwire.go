package controller

import (
	"encoding/binary"
	"errors"
	"io"
)

// controlKind is the kind of a control message. Replicas exchange control messages on a connection
// separate from Raft's, so that a read never waits behind a large log entry. Requests may be
// answered in any order.
type controlKind byte

const (
	// controlConfirm asks whether the receiver is in the given term. The reply carries the
	// receiver's term.
	controlConfirm controlKind = 1
	// controlReadIndex asks the leader which index a linearizable read must wait for. If the sender
	// collects the majority itself, the request carries the sender's term and the index of the
	// configuration that it has applied. A request with term 0 asks the leader to collect the
	// majority. A reply of controlYes or controlWitness carries the leader's term and commit index.
	controlReadIndex controlKind = 2
	// controlStatus asks whether the receiver is fit to lead. The reply carries the receiver's term
	// and the index of its last log entry.
	controlStatus controlKind = 3
	// controlLeaderLink asks how the receiver rates the network link of the given term's leader.
	// The answer is one of linkGood to linkSlow.
	controlLeaderLink controlKind = 4
	// controlProbe measures a link: the receiver sends the frame back. Both request and reply are
	// followed by padding, whose size in bytes is in the index field and is at most probeBytes.
	controlProbe controlKind = 5
	// controlTick asks the leader to write a log entry with its current time (see
	// ReadOptions.AfterTick). The leader answers controlYes once the entry is applied.
	controlTick controlKind = 6
	// controlSuspicion asks whether the receiver suspects the leader of the given term. The answer
	// is one of doesNotSuspect to suspectsAndFit. Both the request and the reply of a suspicious
	// voter carry its own answer, and the term and index of its last log entry.
	controlSuspicion controlKind = 7
	// controlCommit says that the sender, as the leader of the given term, has committed the entry
	// that it wrote at the given index. The reply is empty.
	controlCommit controlKind = 8
	// controlReply is a bit that marks a reply. The other bits are the kind of the request.
	controlReply controlKind = 0x80
)

// Values of controlFrame.answer. Unless a kind defines further answers, every value other than
// controlYes means "no".
const (
	controlYes = 1
	// controlNoFollower answers controlReadIndex if the receiver does not replicate to the sender,
	// either because the receiver is not the leader or because the sender was removed from the
	// shard.
	controlNoFollower = 2
	// controlWitness answers controlReadIndex if the leader has the same term and voters as the
	// sender. The leader has not asked any other voter, so the sender may use the index only after
	// it has collected a majority itself.
	controlWitness = 3
)

// controlFrame is a control message. Numbers that its kind does not need are 0. Layout, big endian:
//
//	kind                              1 byte
//	id                                8 bytes
//	answer, term, index, logTerm      8 bytes each
type controlFrame struct {
	kind    controlKind
	id      uint64 // chosen by the sender of the request, and repeated in the reply
	answer  uint64 // for example controlYes
	term    uint64
	index   uint64
	logTerm uint64 // the term of the entry at index
}

const controlFrameBytes = 1 + 5*8

// numbers returns all fields but the kind, in the order in which they are sent.
func (f *controlFrame) numbers() [5]*uint64 {
	return [5]*uint64{&f.id, &f.answer, &f.term, &f.index, &f.logTerm}
}

var errControlFrame = errors.New("malformed control frame")

func (f controlFrame) append(dst []byte) []byte {
	dst = append(dst, byte(f.kind))
	for _, n := range f.numbers() {
		dst = binary.BigEndian.AppendUint64(dst, *n)
	}
	return append(dst, make([]byte, f.padding())...)
}

// padding returns how many filler bytes follow the frame.
func (f controlFrame) padding() uint64 {
	if f.kind&^controlReply == controlProbe {
		return f.index
	}
	return 0
}

// decodeControlFrame is the inverse of append, without the padding. It refuses unknown kinds.
func decodeControlFrame(b []byte) (controlFrame, error) {
	if len(b) != controlFrameBytes {
		return controlFrame{}, errControlFrame
	}
	f := controlFrame{kind: controlKind(b[0])}
	if kind := f.kind &^ controlReply; kind < controlConfirm || kind > controlCommit {
		return controlFrame{}, errControlFrame
	}
	for i, n := range f.numbers() {
		*n = binary.BigEndian.Uint64(b[1+8*i:])
	}
	if f.padding() > probeBytes {
		return controlFrame{}, errControlFrame
	}
	return f, nil
}

func readControlFrame(r io.Reader, buffer *[controlFrameBytes]byte) (controlFrame, error) {
	if _, err := io.ReadFull(r, buffer[:]); err != nil {
		return controlFrame{}, err
	}
	f, err := decodeControlFrame(buffer[:])
	if err == nil && f.padding() > 0 {
		_, err = io.CopyN(io.Discard, r, int64(f.padding()))
	}
	return f, err
}
