package rpc

import (
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// A frame consists of a 4-byte big-endian length, followed by that many bytes of content. In the
// content, numbers are unsigned varints, and strings and lists are preceded by their length.
// frames.go lists the fields.
const lengthBytes = 4

var errMalformedFrame = errors.New("a frame is malformed")

// codec encodes or decodes the fields of a frame. The same function lists the fields for both
// directions, so encoding and decoding cannot disagree. Encoding never modifies a field.
type codec struct {
	decoding bool
	data     []byte // encoded so far, or left to decode
	start    int    // the offset in data of the frame that is being encoded
	failed   bool
}

// encoder returns a codec that appends a frame to dst.
func encoder(dst []byte) codec { return codec{data: append(dst, 0, 0, 0, 0), start: len(dst)} }

func decoder(content []byte) codec { return codec{decoding: true, data: content} }

// frame finishes the encoding and returns the data. more is the number of content bytes that the
// caller will still append; the frame's length includes them.
func (c *codec) frame(more int) []byte {
	binary.BigEndian.PutUint32(c.data[c.start:], uint32(len(c.data)-c.start-lengthBytes+more))
	return c.data
}

// err finishes the decoding. It returns an error if a field was malformed or if bytes are left
// over.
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

// length encodes or decodes the length of a string or list. When decoding, it rejects a length that
// exceeds the remaining data, because each element takes at least one byte.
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

// bytes encodes or decodes a byte slice. The decoded slice points into the frame and is not a copy.
func (c *codec) bytes(field *[]byte) {
	if n := c.length(len(*field)); c.decoding {
		*field, c.data = c.data[:n:n], c.data[n:]
	} else {
		c.data = append(c.data, *field...)
	}
}

// text encodes or decodes a string. Decoding allocates nothing if the field already holds the same
// text.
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

// optional encodes or decodes whether a pointer field is set. If it returns true, the caller must
// encode or decode the value that the field points to.
func optional[T any](c *codec, field **T) bool {
	present := *field != nil
	if c.flag(&present); c.decoding && present {
		*field = new(T)
	}
	return present
}

// list encodes or decodes the length of a list, and returns that length. The caller must then
// encode or decode the elements.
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

// maxFrameBytes limits the content of a reply frame, and of a request frame in a key stream.
const maxFrameBytes = 16 << 10

// frameReader reads frames of at most maxFrameBytes.
type frameReader struct {
	from   io.Reader
	buffer []byte
}

// next returns the content of the next frame, which is valid until the next call.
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
