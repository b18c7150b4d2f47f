package httpserver

import "bytes"

// maxHeaderLines bounds the lines of a request's head, the first line included. Browsers and
// proxies together send about 40; Apache accepts 100.
const maxHeaderLines = 101

const (
	// freeHeadBytes of a head are in the buffers whose cost is that of the connection.
	freeHeadBytes = 4 << 10
	// What net/http makes of a head: copies of each byte, three of those of the path, and for each
	// line an entry in a map.
	memoryPerHeadByte = 3
	memoryPerHeadLine = 150
	// readAhead bytes at most are in net/http's buffer. Lines of a head that came with the request
	// before it are not counted; so many bytes of the shortest lines cost readAheadMemory.
	readAhead       = 4 << 10
	readAheadMemory = readAhead/3*memoryPerHeadLine + readAhead*memoryPerHeadByte
)

// head counts what has arrived of a request's head.
type head struct {
	lines  int
	bytes  int
	whole  bool // the empty line was seen
	atEnd  bool // nothing has arrived after that line
	column int  // bytes of the present line so far, carriage returns left out
	// that net/http has set: one to wait for a request, the second when it has some of it
	deadlines int
	carried   bool // the head began in what was read with the request before it
}

// deadline is called each time that net/http sets one while it waits for a request.
func (h *head) deadline() {
	h.deadlines++
	if h.deadlines == 2 && h.bytes == 0 {
		h.carried = true
	}
}

// withoutEmptyLines removes the empty lines before a request, which some clients send after the
// request before (RFC 9112, 2.2). net/http skips them only after a POST.
func withoutEmptyLines(piece []byte) []byte { return bytes.TrimLeft(piece, "\r\n") }

// add counts another piece, up to the empty line that ends the head.
func (h *head) add(piece []byte) {
	// When net/http reads on after an empty line, that line stood before the request: it has
	// skipped it.
	h.whole, h.atEnd = false, false
	h.bytes += len(piece)
	for len(piece) > 0 && h.lines <= maxHeaderLines {
		end := bytes.IndexByte(piece, '\n')
		if end < 0 {
			h.column += len(piece)
			return
		}
		if h.column == 0 && (end == 0 || end == 1 && piece[0] == '\r') && (h.lines > 0 || h.carried) {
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
