package store

import (
	"encoding/binary"
	"errors"
	"math/bits"
)

var errTruncated = errors.New("truncated or malformed")

// cursor reads the fields of entries and snapshots. After the first error it returns zero values,
// so callers need to check err only once, at the end. Byte slices refer to the input.
type cursor struct {
	b   []byte
	err error
}

func (c *cursor) fail() {
	c.b = nil
	if c.err == nil {
		c.err = errTruncated
	}
}

func (c *cursor) byte() byte {
	if len(c.b) == 0 {
		c.fail()
		return 0
	}
	v := c.b[0]
	c.b = c.b[1:]
	return v
}

func (c *cursor) uvarint() uint64 {
	if len(c.b) > 0 && c.b[0] < 0x80 { // fast path: most numbers fit in one byte
		v := c.b[0]
		c.b = c.b[1:]
		return uint64(v)
	}
	v, n := binary.Uvarint(c.b)
	if n <= 0 || c.b[n-1] == 0 {
		// A final byte of 0 means that the encoding is longer than necessary. It is refused because
		// every value must have exactly one encoding (S4).
		c.fail()
		return 0
	}
	c.b = c.b[n:]
	return v
}

func (c *cursor) uvarint32() uint32 {
	v := c.uvarint()
	if v > 1<<32-1 {
		c.fail()
		return 0
	}
	return uint32(v)
}

func (c *cursor) flag() bool {
	v := c.byte()
	if v > 1 {
		c.fail()
	}
	return v == 1
}

// take returns the next n bytes.
func (c *cursor) take(n uint64) []byte {
	if n > uint64(len(c.b)) {
		c.fail()
		return nil
	}
	v := c.b[:n:n]
	c.b = c.b[n:]
	return v
}

// bytes reads a length-prefixed byte string.
func (c *cursor) bytes() []byte { return c.take(c.uvarint()) }

func (c *cursor) string() string { return string(c.bytes()) }

func (c *cursor) buckets() BucketSet {
	set := BucketSet(c.string())
	if !set.isValid() {
		c.fail()
		return ""
	}
	return set
}

// count reads the number of elements that follow, each of which takes at least size bytes. It
// refuses a count that the rest of the input cannot hold, so that damaged input cannot cause a huge
// allocation.
func (c *cursor) count(size int) int {
	v := c.uvarint()
	if v > uint64(len(c.b)/size) {
		c.fail()
		return 0
	}
	return int(v)
}

// numberBytes is the length of n as an unsigned varint.
func numberBytes(n uint64) int { return (bits.Len64(n|1) + 6) / 7 }

func appendBytes[T ~string | []byte](dst []byte, v T) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(v)))
	return append(dst, v...)
}

// zigzag maps signed numbers to unsigned ones, so that small ones of both signs take few bytes as a
// varint. unzigzag is the reverse.
func zigzag(n int64) uint64   { return uint64(n<<1) ^ uint64(n>>63) }
func unzigzag(n uint64) int64 { return int64(n>>1) ^ -int64(n&1) }
