package controller

import (
	"encoding/binary"
	"errors"
	"io"
)

// controlKind is the kind of a control message. These messages have a connection of their own, so
// that a read never waits behind a large log entry. Requests are answered in any order.
type controlKind byte

const (
	// Are you in this term? The reply has the replier's term.
	controlConfirm controlKind = 1
	// Which index must a linearizable read wait for? The request has the sender's term, and the
	// index of the configuration that it has applied; or no term, if the leader is to find the
	// majority. With controlYes and controlWitness the reply has its term and commit index.
	controlReadIndex controlKind = 2
	// Could you lead? The reply has the replier's term and the index of its last log entry.
	controlStatus controlKind = 3
	// How is the link of this term's leader? The answer is from linkGood to linkRefused. With
	// linkRefused the reply has the index of the last log entry.
	controlLeaderLink controlKind = 4
	// Send this back. Request and reply are followed by index bytes of padding, probeBytes at most.
	controlProbe controlKind = 5
	// Write a log entry with your time: see ReadOptions.AfterTick. "Yes" when it is applied.
	controlTick controlKind = 6
	// set in a reply, together with the kind of its request
	controlReply controlKind = 0x80
)

// Answers. Any other number than controlYes means "no".
const (
	controlYes = 1
	// to controlReadIndex: the replier sends no entries to the replica that has asked. It does not
	// lead, or that replica was removed.
	controlNoFollower = 2
	// to controlReadIndex: the leader has the term and the voters of the request, and has asked
	// nobody. The index counts only when the sender has found a majority.
	controlWitness = 3
)

// controlFrame is a control message. Numbers that its kind does not need are 0. Layout, big endian:
//
//	kind                     1 byte
//	id                       8 bytes
//	answer, term, index      8 bytes each
type controlFrame struct {
	kind   controlKind
	id     uint64 // chosen by the sender of the request; its reply has the same
	answer uint64 // of a reply: controlYes or not
	term   uint64
	index  uint64
}

const controlFrameBytes = 1 + 4*8

// numbers returns all fields but the kind, in the order in which they are sent.
func (f *controlFrame) numbers() [4]*uint64 {
	return [4]*uint64{&f.id, &f.answer, &f.term, &f.index}
}

var errControlFrame = errors.New("malformed control frame")

func (f controlFrame) append(dst []byte) []byte {
	dst = append(dst, byte(f.kind))
	for _, n := range f.numbers() {
		dst = binary.BigEndian.AppendUint64(dst, *n)
	}
	return append(dst, make([]byte, f.padding())...)
}

// padding is how many bytes without a meaning follow the frame.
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
	switch f.kind &^ controlReply {
	case controlConfirm, controlReadIndex, controlStatus, controlLeaderLink, controlProbe, controlTick:
	default:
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
