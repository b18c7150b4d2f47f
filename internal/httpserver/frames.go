package httpserver

import (
	"encoding/binary"
	"math"
)

// The parts of the framing of HTTP/2 that frameScanner needs (RFC 9113, sections 3.4, 4.1 and 6).
const (
	prefaceBytes      = 24
	frameHeaderBytes  = 9
	frameHeaders      = 0x1
	frameReset        = 0x3
	frameContinuation = 0x9
	flagEndHeaders    = 0x4
)

// smallHeadBytes is the compressed size up to which a head needs no memory from the budget before a
// handler knows its real size.
const smallHeadBytes = 1 << 10

// frameScanner follows the bytes that a client sends in HTTP/2, to tell whether the head of a
// request is arriving. It checks nothing, because net/http closes a connection with invalid frames.
type frameScanner struct {
	inHead     bool // a head has begun and is not complete
	isLarge    bool // the last head has more than one frame, or more than smallHeadBytes
	isTrailers bool // the last head belongs to a stream that had begun before
	// followsReset means that the client had reset the previous stream when the last head began.
	followsReset bool
	frames       int // the number of frames that have begun

	lastStream  uint32
	isLastReset bool // the client has reset lastStream

	preface int // bytes of the connection preface so far
	header  [frameHeaderBytes]byte
	filled  int // bytes of header so far
	payload int // bytes of the current frame that have yet to arrive
}

// scan follows the next bytes of the connection.
func (s *frameScanner) scan(piece []byte) {
	skipped := min(len(piece), prefaceBytes-s.preface)
	s.preface += skipped
	piece = piece[skipped:]
	for len(piece) > 0 {
		var n int
		if s.filled < frameHeaderBytes {
			n = copy(s.header[s.filled:], piece)
			s.filled += n
			if s.filled == frameHeaderBytes {
				s.beginFrame()
			}
		} else {
			n = min(len(piece), s.payload)
			s.payload -= n
		}
		piece = piece[n:]
		if s.filled == frameHeaderBytes && s.payload == 0 {
			s.endFrame()
		}
	}
}

func (s *frameScanner) beginFrame() {
	s.payload = int(s.header[0])<<16 | int(s.header[1])<<8 | int(s.header[2])
	s.frames++
	stream := binary.BigEndian.Uint32(s.header[5:]) & math.MaxInt32
	switch s.header[3] {
	case frameReset:
		s.isLastReset = s.isLastReset || stream == s.lastStream
	case frameHeaders:
		s.followsReset, s.isLastReset = s.isLastReset, false
		s.inHead = true
		s.isLarge = s.payload > smallHeadBytes || !s.endsHead()
		s.isTrailers = stream <= s.lastStream
		s.lastStream = max(s.lastStream, stream)
	}
}

func (s *frameScanner) endFrame() {
	s.filled = 0
	if s.endsHead() {
		s.inHead = false
	}
}

func (s *frameScanner) endsHead() bool {
	kind, flags := s.header[3], s.header[4]
	return (kind == frameHeaders || kind == frameContinuation) && flags&flagEndHeaders != 0
}
