package wire

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"strconv"
	"strings"
	"time"
)

const (
	// WriteIDLifetime is how long a shard keeps the result of a writer's last write, at least.
	WriteIDLifetime = 2 * time.Minute
	// IdempotencyKeyLifetime is how long a shard keeps the result of a write with an idempotency
	// key, at least.
	IdempotencyKeyLifetime = 10 * time.Minute
)

// WriteID identifies a write, so that a shard executes the write at most once however often it is
// sent. A shard remembers only the last write of each writer, so its memory grows with the number
// of writes in flight and not with their rate. The method is that of the slot tables of NFSv4.1
// (RFC 8881, section 2.10.6). The zero value means that a write has no id.
type WriteID struct {
	// Writer is a random number other than 0. A writer has one write in flight, or one batch in
	// which the numbers of its writes increase.
	Writer uint64
	// Number is higher than the numbers of all earlier writes of the writer, and at least 1.
	Number uint64
	// Nonce is random. It distinguishes equal writes of two processes that have the same writers,
	// such as the clones of a virtual machine.
	Nonce uint32
}

// ErrWriteID is the error for a malformed write id. Its text states the rules.
var ErrWriteID = errors.New("a write id is WRITER-NUMBER-NONCE: 16 hexadecimal digits in lower case that are " +
	"not all 0, a decimal number from 1, and 8 hexadecimal digits in lower case")

// IsZero reports whether the write has no id.
func (id WriteID) IsZero() bool { return id == WriteID{} }

// IsValid reports whether a client may send the id.
func (id WriteID) IsValid() bool { return id.Writer != 0 && id.Number != 0 }

// String returns the id as in the header Kvorum-Write-Id, such as 5f0c2a9e417b83d6-17-0a1b2c3d.
func (id WriteID) String() string { return string(id.appendText(make([]byte, 0, maxWriteIDBytes))) }

const (
	writerDigits    = 16
	nonceDigits     = 8
	maxWriteIDBytes = writerDigits + len("-18446744073709551615-") + nonceDigits
)

func (id WriteID) appendText(text []byte) []byte {
	var number [8]byte
	text = hex.AppendEncode(text, binary.BigEndian.AppendUint64(number[:0], id.Writer))
	text = strconv.AppendUint(append(text, '-'), id.Number, 10)
	return hex.AppendEncode(append(text, '-'), binary.BigEndian.AppendUint32(number[:0], id.Nonce))
}

// ParseWriteID is the inverse of WriteID.String. It returns ErrWriteID for any other text.
func ParseWriteID(text string) (WriteID, error) {
	writerText, rest, _ := strings.Cut(text, "-")
	numberText, nonceText, _ := strings.Cut(rest, "-")
	writer, isWriter := parseHex(writerText, writerDigits)
	nonce, isNonce := parseHex(nonceText, nonceDigits)
	number, err := strconv.ParseUint(numberText, 10, 64)
	id := WriteID{Writer: writer, Number: number, Nonce: uint32(nonce)}
	if !isWriter || !isNonce || err != nil || numberText[0] == '0' || !id.IsValid() {
		return WriteID{}, ErrWriteID
	}
	return id, nil
}

// parseHex parses exactly the given number of hexadecimal digits in lower case.
func parseHex(text string, digits int) (n uint64, ok bool) {
	for i := range len(text) {
		switch c := text[i]; {
		case '0' <= c && c <= '9':
			n = n<<4 | uint64(c-'0')
		case 'a' <= c && c <= 'f':
			n = n<<4 | uint64(c-'a'+10)
		default:
			return 0, false
		}
	}
	return n, len(text) == digits
}
