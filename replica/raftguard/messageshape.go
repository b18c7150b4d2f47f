package raftguard

import (
	"errors"
	"fmt"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
)

const (
	// maxMessageValues bounds the numbers, strings and lists in one message. 1,024 log entries have
	// a fifth of that. Each may take a hundred bytes of memory for one byte of the message.
	maxMessageValues = 1 << 16
	// installSnapshotType is the byte before a raft.InstallSnapshotRequest. The snapshot follows.
	installSnapshotType = 2
)

// valueScanner follows MessagePack (https://msgpack.org) without decoding it. Raft's decoder has
// no limits, and allocates by the lengths that it reads: 15 bytes could make it take 4 GiB.
type valueScanner struct {
	maxBytes int64 // of an outermost value

	head        valueHead // of the value whose length is being read
	payload     int64     // bytes of a string or number that are still to come
	missing     int64     // values that the present outermost one still needs, itself included
	valuesSoFar int64     // in the present outermost one
	bytesSoFar  int64     // of it, with the payload that is still to come
}

// valueHead says what follows the first byte of a value.
type valueHead struct {
	lengthBytes int   // so many bytes of length are still to come
	length      int64 // of the payload, or of a list or map
	valuesEach  int64 // 1 for a list, 2 for a map, otherwise 0
}

var errUnusedType = errors.New("a message has a type of value that raft does not use: its sender is faulty")

func headOf(first byte) (valueHead, error) {
	switch {
	case first < 0x80, first >= 0xe0, first == 0xc0, first == 0xc2, first == 0xc3: // small number, nil, bool
		return valueHead{}, nil
	case first < 0x90:
		return valueHead{length: int64(first & 0x0f), valuesEach: 2}, nil
	case first < 0xa0:
		return valueHead{length: int64(first & 0x0f), valuesEach: 1}, nil
	case first < 0xc0: // short string
		return valueHead{length: int64(first & 0x1f)}, nil
	case first >= 0xc4 && first <= 0xc6: // bytes
		return valueHead{lengthBytes: 1 << (first - 0xc4)}, nil
	case first >= 0xcc && first <= 0xd3: // unsigned and signed number
		return valueHead{length: 1 << (first & 3)}, nil
	case first >= 0xd9 && first <= 0xdb: // string
		return valueHead{lengthBytes: 1 << (first - 0xd9)}, nil
	case first >= 0xdc: // list, map
		return valueHead{lengthBytes: 2 << (first & 1), valuesEach: 1 + int64(first-0xdc)/2}, nil
	}
	return valueHead{}, errUnusedType
}

// scan takes bytes up to the end of an outermost value, and says whether that end was reached.
func (s *valueScanner) scan(b []byte) (n int, ended bool, err error) {
	for n < len(b) {
		if s.payload > 0 {
			skipped := min(s.payload, int64(len(b)-n))
			n, s.payload = n+int(skipped), s.payload-skipped
		} else if err := s.takeByteOfHead(b[n]); err != nil {
			return n, false, err
		} else {
			n++
		}
		if s.payload == 0 && s.head.lengthBytes == 0 && s.missing == 0 {
			s.valuesSoFar, s.bytesSoFar = 0, 0
			return n, true, nil
		}
	}
	return n, false, nil
}

func (s *valueScanner) takeByteOfHead(b byte) (err error) {
	s.bytesSoFar++
	if s.head.lengthBytes > 0 {
		s.head.lengthBytes, s.head.length = s.head.lengthBytes-1, s.head.length<<8|int64(b)
	} else if s.head, err = headOf(b); err != nil {
		return err
	}
	if s.head.lengthBytes > 0 {
		return nil
	}
	inner := s.head.length * s.head.valuesEach
	if s.head.valuesEach == 0 {
		s.payload = s.head.length
	}
	s.missing, s.valuesSoFar = max(s.missing, 1)-1+inner, s.valuesSoFar+inner
	if s.bytesSoFar += s.payload; s.bytesSoFar > s.maxBytes || s.valuesSoFar > maxMessageValues {
		return fmt.Errorf("a message has more than %d bytes or %d values: its sender is faulty, or has a much higher --max-value-bytes or --batch-bytes", s.maxBytes, maxMessageValues)
	}
	return nil
}

// messageShape checks all that a connection of raft receives, before raft decodes it. A request is
// a byte for its type and one value. A reply is two values.
type messageShape struct {
	values        valueScanner
	requests      bool // the connection was accepted
	inContent     bool
	ofSnapshot    bool   // the present request
	request       []byte // as far as it has come, if ofSnapshot
	snapshotBytes int64  // still to come; they are no values
	err           error
}

// check takes the next bytes of the connection. After an error it refuses all.
func (m *messageShape) check(b []byte) error {
	for len(b) > 0 && m.err == nil {
		if m.snapshotBytes > 0 {
			skipped := min(m.snapshotBytes, int64(len(b)))
			b, m.snapshotBytes = b[skipped:], m.snapshotBytes-skipped
			continue
		}
		if m.requests && !m.inContent { // raft reads the type as one byte, whatever it is
			b, m.inContent, m.ofSnapshot = b[1:], true, b[0] == installSnapshotType
			continue
		}
		n, ended, err := m.values.scan(b)
		if m.ofSnapshot {
			m.request = append(m.request, b[:n]...)
		}
		if b, m.err = b[n:], err; ended {
			m.err = m.endContent()
		}
	}
	return m.err
}

func (m *messageShape) endContent() error {
	m.inContent = false
	if !m.ofSnapshot {
		return nil
	}
	var request raft.InstallSnapshotRequest
	err := codec.NewDecoderBytes(m.request, &codec.MsgpackHandle{}).Decode(&request)
	m.request, m.snapshotBytes = nil, request.Size
	return err
}
