package optimize

import (
	"encoding/binary"
	"errors"
	"math"
)

// Instructions and types, from the WebAssembly specification 2.0, section 5.
const (
	opUnreachable  = 0x00
	opNop          = 0x01
	opBlock        = 0x02
	opLoop         = 0x03
	opIf           = 0x04
	opElse         = 0x05
	opEnd          = 0x0b
	opBr           = 0x0c
	opBrIf         = 0x0d
	opBrTable      = 0x0e
	opReturn       = 0x0f
	opCall         = 0x10
	opCallIndirect = 0x11
	opDrop         = 0x1a
	opSelect       = 0x1b
	opLocalGet     = 0x20
	opLocalSet     = 0x21
	opGlobalGet    = 0x23
	opGlobalSet    = 0x24
	opFirstLoad    = 0x28
	opLastStore    = 0x3e
	opMemorySize   = 0x3f
	opMemoryGrow   = 0x40
	opI32Const     = 0x41
	opI64Const     = 0x42
	opF32Const     = 0x43
	opF64Const     = 0x44
	opFirstNumeric = 0x45
	opI32Eq        = 0x46
	opI32Sub       = 0x6b
	opLastNumeric  = 0xc4
	opExtended     = 0xfc // a prefix; the next byte selects the instruction
	opVector       = 0xfd // also a prefix

	lastTruncation = 7
	memoryCopy     = 10
	memoryFill     = 11

	noResult = 0x40
	typeI32  = 0x7f
)

var (
	errDamaged    = errors.New("a number or a length is damaged")
	errUnexpected = errors.New("this is not how Go's compiler writes a function")
)

// reader decodes bytes. After an error all methods return zero values.
type reader struct {
	rest []byte
	err  error
}

func (r *reader) fail(err error) {
	if r.err == nil {
		r.rest, r.err = nil, err
	}
}

func (r *reader) take(n int) []byte {
	if n > len(r.rest) {
		r.fail(errDamaged)
		return nil
	}
	taken := r.rest[:n]
	r.rest = r.rest[n:]
	return taken
}

func (r *reader) byte() byte {
	if b := r.take(1); b != nil {
		return b[0]
	}
	return 0
}

// accept skips these bytes if they come next.
func (r *reader) accept(next ...byte) bool {
	found := len(r.rest) >= len(next) && string(r.rest[:len(next)]) == string(next)
	if found {
		r.take(len(next))
	}
	return found
}

// number reads a count, a length or an index.
func (r *reader) number() int {
	n, size := binary.Uvarint(r.rest)
	if size <= 0 || n > math.MaxInt32 {
		r.fail(errDamaged)
		return 0
	}
	r.take(size)
	return int(n)
}

// signed reads a constant.
func (r *reader) signed() (n int64) {
	for shift := 0; ; shift += 7 {
		b := r.byte()
		n |= int64(b&0x7f) << shift
		if b&0x80 == 0 {
			return n - int64(b&0x40)<<(shift+1)
		}
	}
}

func (r *reader) sized() []byte { return r.take(r.number()) }

// instruction is one decoded instruction.
type instruction struct {
	op      byte
	operand int64 // the first one: a label, an index or a constant
	code    []byte
}

func (i instruction) is(op byte, operand int64) bool { return i.op == op && i.operand == operand }

// instruction reads the next instruction. It supports only the instructions that Go's compiler
// emits inside a segment.
func (r *reader) instruction() instruction {
	start := r.rest
	i := instruction{op: r.byte()}
	switch op := i.op; {
	case op >= opFirstNumeric && op <= opLastNumeric, op == opUnreachable, op == opNop, op == opElse, op == opEnd,
		op == opReturn, op == opDrop, op == opSelect:
	case op >= opBlock && op <= opIf, op == opBr, op == opBrIf, op == opCall, op >= opLocalGet && op <= opGlobalSet,
		op == opMemorySize, op == opMemoryGrow:
		i.operand = int64(r.number())
	case op == opCallIndirect, op >= opFirstLoad && op <= opLastStore:
		r.signed()
		r.signed()
	case op == opI32Const, op == opI64Const:
		i.operand = r.signed()
	case op == opF32Const:
		r.take(4)
	case op == opF64Const:
		r.take(8)
	case op == opExtended:
		i.operand = int64(r.number())
		known := i.operand <= lastTruncation || (i.operand == memoryCopy && r.accept(0, 0)) ||
			(i.operand == memoryFill && r.accept(0))
		if !known {
			r.fail(errUnexpected)
		}
	default:
		r.fail(errUnexpected)
	}
	i.code = start[:len(start)-len(r.rest)]
	return i
}

// appendIndexed appends an instruction with a label or an index.
func appendIndexed(to []byte, op byte, index int) []byte {
	return binary.AppendUvarint(append(to, op), uint64(index))
}

// appendConstant appends i32.const for a number that is not negative.
func appendConstant(to []byte, n int) []byte {
	for to = append(to, opI32Const); n >= 0x40; n >>= 7 {
		to = append(to, byte(n)|0x80)
	}
	return append(to, byte(n))
}
