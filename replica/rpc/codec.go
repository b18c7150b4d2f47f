package rpc

import (
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// A frame is the length of its content in 4 bytes, big endian, and the content. Numbers are
// unsigned varints. Strings and lists have their length in front. frames.go has the fields.
const lengthBytes = 4

var errMalformedFrame = errors.New("a frame is malformed")

// codec encodes or decodes the fields of a frame. One function lists the fields for both
// directions, so the two cannot disagree. Encoding writes to no field.
type codec struct {
	decoding bool
	data     []byte // encoded so far, or left to decode
	start    int    // where in data the frame begins that is being encoded
	failed   bool
}

// encoder appends a frame to dst.
func encoder(dst []byte) codec { return codec{data: append(dst, 0, 0, 0, 0), start: len(dst)} }

func decoder(content []byte) codec { return codec{decoding: true, data: content} }

// frame ends the encoding. The caller will add so many more bytes to the content.
func (c *codec) frame(more int) []byte {
	binary.BigEndian.PutUint32(c.data[c.start:], uint32(len(c.data)-c.start-lengthBytes+more))
	return c.data
}

// err ends the decoding.
func (c *codec) err() error {
	if c.failed || len(c.data) > 0 {
		return errMalformedFrame
	}
	return nil
}

func number[T ~uint8 | ~uint32 | ~uint64 | ~int | ~int64](c *codec, field *T) {
	if !c.decoding {
		c.data = binary.AppendUvarint(c.data, uint64(*field))
		return
	}
	value, size := binary.Uvarint(c.data)
	if size <= 0 || uint64(T(value)) != value {
		c.failed = true
		return
	}
	*field, c.data = T(value), c.data[size:]
}

// length codes the length of what follows. Each element takes at least one byte.
func (c *codec) length(n int) int {
	if number(c, &n); c.decoding && (c.failed || n < 0 || n > len(c.data)) {
		c.failed = true
		return 0
	}
	return n
}

func (c *codec) flag(field *bool) {
	var n uint8
	if *field {
		n = 1
	}
	if number(c, &n); c.decoding {
		*field, c.failed = n == 1, c.failed || n > 1
	}
}

// bytes decodes without a copy.
func (c *codec) bytes(field *[]byte) {
	if n := c.length(len(*field)); c.decoding {
		*field, c.data = c.data[:n:n], c.data[n:]
	} else {
		c.data = append(c.data, *field...)
	}
}

// text allocates nothing if the field has the decoded text already.
func text[T ~string](c *codec, field *T) {
	n := c.length(len(*field))
	if !c.decoding {
		c.data = append(c.data, *field...)
		return
	}
	if string(*field) != string(c.data[:n]) {
		*field = T(c.data[:n])
	}
	c.data = c.data[n:]
}

func (c *codec) deadline(field *time.Time) {
	milliseconds := wire.DeadlineMilliseconds(*field)
	if number(c, &milliseconds); c.decoding {
		*field = wire.DeadlineAt(milliseconds)
	}
}

// optional codes whether a field is there. If so, the caller codes what it points to.
func optional[T any](c *codec, field **T) bool {
	present := *field != nil
	if c.flag(&present); c.decoding && present {
		*field = new(T)
	}
	return present
}

// list codes the length of a list, and returns it. The caller codes the elements.
func list[S ~[]T, T any](c *codec, field *S) int {
	n := c.length(len(*field))
	if c.decoding && n > 0 {
		*field = make(S, n)
	}
	return n
}

// cutFrame takes the first frame from data.
func cutFrame(data []byte) (content, rest []byte, err error) {
	if len(data) < lengthBytes || int64(binary.BigEndian.Uint32(data)) > int64(len(data)-lengthBytes) {
		return nil, nil, errMalformedFrame
	}
	end := lengthBytes + int(binary.BigEndian.Uint32(data))
	return data[lengthBytes:end:end], data[end:], nil
}

// maxFrameBytes bounds the content of replies, and of the requests in a key stream.
const maxFrameBytes = 16 << 10

// frameReader reads frames of at most maxFrameBytes.
type frameReader struct {
	from   io.Reader
	buffer []byte
}

// next returns content that is valid until the next call.
func (r *frameReader) next() ([]byte, error) {
	r.buffer = slices.Grow(r.buffer[:0], 128)[:lengthBytes]
	if _, err := io.ReadFull(r.from, r.buffer); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(r.buffer)
	if size > maxFrameBytes {
		return nil, errMalformedFrame
	}
	r.buffer = slices.Grow(r.buffer[:0], int(size))[:size]
	_, err := io.ReadFull(r.from, r.buffer)
	return r.buffer, err
}
