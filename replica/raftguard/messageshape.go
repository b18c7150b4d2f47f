package raftguard

import (
	"errors"
	"fmt"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
)

const (
	// maxMessageValues limits the number of MessagePack values (numbers, strings, lists) in one
	// message. A message with 1,024 log entries has a fifth of that number. The limit is needed
	// because a value of one byte can take a hundred bytes of memory when it is decoded.
	maxMessageValues = 1 << 16
	// installSnapshotType is the type byte that precedes a raft.InstallSnapshotRequest. The content
	// of the snapshot follows the request as raw bytes.
	installSnapshotType = 2
)

// valueScanner checks the sizes in a MessagePack stream (https://msgpack.org) without decoding it.
// Raft's decoder has no limits and allocates whatever a length field says, so a message of 15 bytes
// could make it allocate 4 GiB.
type valueScanner struct {
	maxBytes int64 // the size limit for a top-level value

	head        valueHead // the head of the value whose length is being read
	payload     int64     // bytes of a string or number that are still to come
	missing     int64     // how many values are still needed to complete the current top-level value
	valuesSoFar int64     // how many nested values the current top-level value has announced
	bytesSoFar  int64     // the size of the current top-level value so far, including the announced payload
}

// valueHead says what follows the first byte of a value.
type valueHead struct {
	lengthBytes int   // how many bytes of the length field are still to come
	length      int64 // the payload's size in bytes, or the number of elements of a list or map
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

// scan consumes b up to the end of the current top-level value. It returns the number of bytes
// consumed, and whether the value is complete.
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

// scanReplies consumes all of b, and removes the progress bytes between its values. It returns the
// number of bytes that remain at the start of b.
func (s *valueScanner) scanReplies(b []byte) (kept int, err error) {
	for rest := b; len(rest) > 0; {
		if rest[0] == progressByte && s.bytesSoFar == 0 {
			rest = rest[1:]
			continue
		}
		n, _, err := s.scan(rest)
		if err != nil {
			return 0, err
		}
		kept, rest = kept+copy(b[kept:], rest[:n]), rest[n:]
	}
	return kept, nil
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
		return fmt.Errorf("a message has more than %d bytes or %d values: its sender is faulty, or has a much higher "+
			"--max-value-bytes or --batch-bytes", s.maxBytes, maxMessageValues)
	}
	return nil
}

// messageShape checks the requests that a raft connection receives, before raft decodes them. A
// request consists of a type byte and one MessagePack value.
type messageShape struct {
	values        valueScanner
	inContent     bool
	ofSnapshot    bool   // the current request is an InstallSnapshotRequest
	request       []byte // the bytes of that request so far, if ofSnapshot is set
	snapshotBytes int64  // bytes of snapshot content still to come, which are not MessagePack
	err           error
}

// check consumes the next bytes of the connection. After the first error, every call returns that
// error.
func (m *messageShape) check(b []byte) error {
	for len(b) > 0 && m.err == nil {
		if m.snapshotBytes > 0 {
			skipped := min(m.snapshotBytes, int64(len(b)))
			b, m.snapshotBytes = b[skipped:], m.snapshotBytes-skipped
			continue
		}
		if !m.inContent { // raft reads the type as one byte, whatever it is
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

// isInsideRequest reports whether a request has begun to arrive, and is not complete yet.
func (m *messageShape) isInsideRequest() bool { return m.inContent || m.snapshotBytes > 0 }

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
