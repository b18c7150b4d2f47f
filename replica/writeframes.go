package replica

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"

	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// Each write and each result at PathWrites is a frame: the length of its content in 2 bytes, big
// endian, and the content. Numbers are unsigned varints.
//
//	write    delete (0 or 1), condition, revision, length of key, length of idempotency key,
//	         key, idempotency key, value
//	result   0, code, revision, replayed (0 or 1), epoch, term, index
//	         1 (send it alone)
//	         2, a wire.Error in JSON
const (
	resultOfMachine = iota
	resultSendAlone
	resultError
)

const (
	// FrameReaderBytes is the least size of the reader from which frames are read.
	FrameReaderBytes = 16 << 10
	// largestForwardedValue keeps a write from delaying the others of its stream.
	largestForwardedValue = 8 << 10
	// longestForwardedDetail fits into a frame even if JSON escapes each byte.
	longestForwardedDetail = 2 << 10
)

var errMalformedFrame = errors.New("a frame of forwarded writes is malformed")

// ForwardedWrite is a put or a delete.
type ForwardedWrite struct {
	Delete         bool
	Key, Value     []byte
	Condition      store.Condition
	Revision       store.Revision
	IdempotencyKey string
}

// ForwardedWriteOf returns a request as PathWrites takes it. ok is false for all other requests.
func ForwardedWriteOf(req *kv.Request) (w ForwardedWrite, ok bool) {
	w = ForwardedWrite{req.Operation == kv.Delete, req.Key, req.Value, req.Condition, req.Revision, req.IdempotencyKey}
	return w, (w.Delete || req.Operation == kv.Put) && !req.NeedsRead && req.TTL == 0 && req.ExpiresAt.IsZero() && len(req.Value) <= largestForwardedValue
}

// AppendFrame encodes a write that ForwardedWriteOf has accepted.
func (w *ForwardedWrite) AppendFrame(to []byte) []byte {
	from := len(to)
	to = beginFrame(to, numberOf(w.Delete), uint64(w.Condition), uint64(w.Revision), uint64(len(w.Key)), uint64(len(w.IdempotencyKey)))
	return endFrame(append(append(append(to, w.Key...), w.IdempotencyKey...), w.Value...), from)
}

// ReadForwardedWrite reads one frame. The error is io.EOF if the stream ends before it.
func ReadForwardedWrite(from *bufio.Reader) (ForwardedWrite, error) {
	content, err := readFrame(from)
	if err != nil {
		return ForwardedWrite{}, err
	}
	var isDelete, condition, revision, keyBytes, idempotencyBytes uint64
	rest, ok := cutNumbers(content, &isDelete, &condition, &revision, &keyBytes, &idempotencyBytes)
	if !ok || isDelete > 1 || condition > 255 || keyBytes > uint64(len(rest)) || idempotencyBytes > uint64(len(rest))-keyBytes {
		return ForwardedWrite{}, errMalformedFrame
	}
	rest = bytes.Clone(rest)
	return ForwardedWrite{
		Delete: isDelete == 1, Condition: store.Condition(condition), Revision: store.Revision(revision),
		Key: rest[:keyBytes:keyBytes], IdempotencyKey: string(rest[keyBytes:][:idempotencyBytes]), Value: rest[keyBytes+idempotencyBytes:],
	}, nil
}

// ForwardedResult says what became of one ForwardedWrite.
type ForwardedResult struct {
	// SendAlone proves that the write was not applied. It needs a request of its own, because it
	// would make the others wait, or because it is refused and the reply must say why.
	SendAlone bool
	Err       *wire.Error

	// Without one of those: the result of the state machine.
	Code        store.Code
	Revision    store.Revision
	Replayed    bool
	Epoch       store.Epoch
	Term, Index uint64
}

// AppendFrame encodes a result.
func (f *ForwardedResult) AppendFrame(to []byte) []byte {
	from := len(to)
	switch {
	case f.Err != nil:
		short := *f.Err
		short.Detail = short.Detail[:min(len(short.Detail), longestForwardedDetail)]
		text, _ := json.Marshal(short) // strings and a number: it cannot fail
		to = append(beginFrame(to, resultError), text...)
	case f.SendAlone:
		to = beginFrame(to, resultSendAlone)
	default:
		to = beginFrame(to, resultOfMachine, uint64(f.Code), uint64(f.Revision), numberOf(f.Replayed), uint64(f.Epoch), f.Term, f.Index)
	}
	return endFrame(to, from)
}

// ReadForwardedResult reads one frame. An error code of a newer release becomes CodeInternal, whose
// outcome is unknown.
func ReadForwardedResult(from *bufio.Reader) (f ForwardedResult, err error) {
	content, err := readFrame(from)
	if err != nil {
		return f, err
	}
	var kind, code, replayed uint64
	rest, ok := cutNumbers(content, &kind)
	switch {
	case ok && kind == resultOfMachine:
		_, ok = cutNumbers(rest, &code, (*uint64)(&f.Revision), &replayed, (*uint64)(&f.Epoch), &f.Term, &f.Index)
		f.Code, f.Replayed, ok = store.Code(code), replayed == 1, ok && code <= 255
	case ok && kind == resultSendAlone:
		f.SendAlone = true
	default:
		f.Err = &wire.Error{}
		ok = ok && kind == resultError && json.Unmarshal(rest, f.Err) == nil
		if _, known := wire.Codes[f.Err.Code]; !known {
			f.Err.Code = wire.CodeInternal
		}
	}
	if !ok {
		return ForwardedResult{}, errMalformedFrame
	}
	return f, nil
}

func beginFrame(to []byte, numbers ...uint64) []byte {
	to = append(to, 0, 0)
	for _, number := range numbers {
		to = binary.AppendUvarint(to, number)
	}
	return to
}

// endFrame sets the length of the frame that begins at from.
func endFrame(to []byte, from int) []byte {
	binary.BigEndian.PutUint16(to[from:], uint16(len(to)-from-2))
	return to
}

// readFrame returns content that is valid until the next read.
func readFrame(from *bufio.Reader) (content []byte, err error) {
	frame, err := from.Peek(2)
	if err == nil {
		frame, err = from.Peek(2 + int(binary.BigEndian.Uint16(frame)))
	}
	if err == io.EOF && len(frame) > 0 {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return nil, err
	}
	_, err = from.Discard(len(frame))
	return frame[2:], err
}

func cutNumbers(content []byte, into ...*uint64) (rest []byte, ok bool) {
	for _, number := range into {
		value, size := binary.Uvarint(content)
		if size <= 0 {
			return nil, false
		}
		*number, content = value, content[size:]
	}
	return content, true
}

func numberOf(b bool) uint64 {
	if b {
		return 1
	}
	return 0
}
