package httpserver

import "bytes"

// maxHeaderLines bounds the lines of a request's head, the first line included. Browsers and
// proxies together send about 40; Apache accepts 100.
const maxHeaderLines = 101

const (
	// freeHeadBytes is how much of a head fits into the buffers that ConnectionMemory already
	// accounts for.
	freeHeadBytes = 4 << 10
	// The memory that net/http allocates to parse a head. It copies every byte, the bytes of the
	// path three times, and adds a map entry for each line.
	memoryPerHeadByte = 3
	memoryPerHeadLine = 150
	// readAhead is the most that net/http's read buffer holds. The part of a head that was read
	// ahead together with the previous request bypasses the counting here. readAheadMemory is the
	// worst-case cost of that part, when it consists of the shortest possible lines.
	readAhead       = 4 << 10
	readAheadMemory = readAhead/3*memoryPerHeadLine + readAhead*memoryPerHeadByte
)

// head tracks how much of a request's head, which is its request line and headers, has arrived.
type head struct {
	lines  int
	bytes  int
	whole  bool // the empty line that ends the head has arrived
	atEnd  bool // nothing has arrived after that line
	column int  // bytes of the current line so far
	// deadlines counts the read deadlines that net/http has set for this request. It sets the first
	// when it starts to wait, and the second when it has the first bytes.
	deadlines int
	carried   bool // the head began in data that was read together with the previous request
}

// deadline is called whenever net/http sets a read deadline while waiting for a request. If it sets
// the second deadline before conn has seen any byte, the head must have begun in net/http's buffer.
func (h *head) deadline() {
	h.deadlines++
	if h.deadlines == 2 && h.bytes == 0 {
		h.carried = true
	}
}

// withoutEmptyLines removes the empty lines in front of a request, which some clients send after
// the previous request (RFC 9112, 2.2). net/http skips them only after a POST.
func withoutEmptyLines(piece []byte) []byte { return bytes.TrimLeft(piece, "\r\n") }

// add counts another piece, up to the empty line that ends the head.
func (h *head) add(piece []byte) {
	// If net/http keeps reading after an empty line, that line preceded the request and was
	// skipped, so it did not end the head.
	h.whole, h.atEnd = false, false
	h.bytes += len(piece)
	for len(piece) > 0 && h.lines <= maxHeaderLines {
		end := bytes.IndexByte(piece, '\n')
		if end < 0 {
			h.column += len(piece)
			return
		}
		if h.column == 0 && (end == 0 || (end == 1 && piece[0] == '\r')) && (h.lines > 0 || h.carried) {
			h.whole, h.atEnd = true, end+1 == len(piece)
			return
		}
		h.lines++
		h.column, piece = 0, piece[end+1:]
	}
}

// memory is about what net/http allocates for the head, besides its buffers.
func (h *head) memory() int64 {
	if h.bytes <= freeHeadBytes && !h.carried {
		return 0
	}
	need := int64(h.lines*memoryPerHeadLine + h.bytes*memoryPerHeadByte)
	if h.carried {
		need += readAheadMemory
	}
	return need
}
