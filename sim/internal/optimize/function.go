package optimize

import (
	"bytes"
	"slices"
)

// Local variables that each Go function has.
const (
	localPC           = 0
	localStackPointer = 1
)

func loadStackPointer() []byte { return []byte{opGlobalGet, 0, opLocalSet, localStackPointer} }

// startOfCall returns the instructions with which each Go call begins. They make room for the
// return address on the stack.
func startOfCall() []byte { return []byte{opLocalGet, localStackPointer, opI32Const, 8, opI32Sub} }

// function is the body of a Go function. cmd/internal/obj/wasm writes it like this, with the outer
// block and the loop only if they are needed:
//
//	block                    left when the goroutine stops running
//	  loop                   each jump comes here
//	    block ... block
//	      br_table pc
//	    end segment 0 ... end segment n
//	  end
//	  unreachable
//	end
//	i32.const 1
type function struct {
	localGroups  int
	locals       []byte // the declarations of these groups
	scratchLocal int    // the first unused index of a local variable
	mayStop      bool   // it has the outer block
	hasJumps     bool   // it has the loop
	segmentOf    []int  // by pc
	segments     []segment
}

// segment is code that can be entered only at its beginning.
type segment struct {
	pieces []piece
	// isResumed is set if the runtime may resume the function at this segment. It does so at the
	// function's start, after a call, and before the call of deferreturn if a panic was recovered.
	isResumed bool
}

// piece is code, and the branch out of the segment that follows it.
type piece struct {
	code  []byte
	exit  exit
	depth int // blocks of the segment itself that are open at the branch
	pc    int // target of a jump
}

type exit int

const (
	noExit      exit = iota
	jump             // to another segment
	stopIfAsked      // after a call: leaves the function if the goroutine stops running
)

func parseFunction(body []byte) (*function, error) {
	r, f := &reader{rest: body}, new(function)
	f.parseLocals(r)
	if !r.accept(loadStackPointer()...) {
		return nil, errUnexpected
	}
	f.parseTable(r)
	code, found := bytes.CutSuffix(r.rest, f.ending())
	if r.err != nil || !found {
		return nil, errUnexpected
	}
	r.rest = code
	for i := range f.segments {
		f.segments[i].pieces = f.parseSegment(r, len(f.segments)-1-i)
	}
	if len(r.rest) > 0 {
		r.fail(errUnexpected)
	}
	f.markResumed()
	return f, r.err
}

func (f *function) parseLocals(r *reader) {
	f.localGroups, f.scratchLocal = r.number(), localPC+1
	start := r.rest
	for i := 0; i < f.localGroups && r.err == nil; i++ {
		f.scratchLocal += r.number()
		r.byte()
	}
	f.locals = start[:len(start)-len(r.rest)]
}

// parseTable reads everything before the first segment.
func (f *function) parseTable(r *reader) {
	f.mayStop = r.accept(opBlock, noResult, opLoop, noResult)
	f.hasJumps = f.mayStop || r.accept(opLoop, noResult)
	blocks := 0
	for r.accept(opBlock, noResult) {
		blocks++
	}
	if !r.accept(opLocalGet, localPC, opBrTable) {
		r.fail(errUnexpected)
	}
	for last := r.number(); len(f.segmentOf) <= last && r.err == nil; {
		f.segmentOf = append(f.segmentOf, r.number())
	}
	if !r.accept(opEnd) || !slices.IsSorted(f.segmentOf) || f.segmentOf[0] != 0 {
		r.fail(errUnexpected)
		return
	}
	count := f.segmentOf[len(f.segmentOf)-1] + 1
	if !f.hasJumps && blocks == count+1 {
		f.mayStop = true
	} else if blocks != count {
		r.fail(errUnexpected)
		return
	}
	f.segments = make([]segment, count)
}

// ending is what follows the last segment.
func (f *function) ending() (code []byte) {
	if f.hasJumps {
		code = append(code, opEnd)
	}
	return append(code, f.endingAfterLoop()...)
}

func (f *function) endingAfterLoop() []byte {
	if f.mayStop {
		return []byte{opUnreachable, opEnd, opI32Const, 1, opEnd}
	}
	return []byte{opUnreachable, opEnd}
}

// parseSegment reads one segment. following is the number of segments after it.
func (f *function) parseSegment(r *reader, following int) (pieces []piece) {
	var code []byte
	var recent [2]instruction // the last two in code, the newest first
	for depth := 0; len(r.rest) > 0; {
		i := r.instruction()
		switch {
		case i.op == opEnd && depth == 0:
			return append(pieces, piece{code: code})
		case i.op == opEnd:
			depth--
		case i.op >= opBlock && i.op <= opIf:
			depth++
		case (i.op == opBr || i.op == opBrIf) && int(i.operand) >= depth:
			p, known := f.parseExit(code, recent, i.op, int(i.operand)-depth-following)
			if !known {
				r.fail(errUnexpected)
			}
			p.depth = depth
			pieces, code, recent = append(pieces, p), nil, [2]instruction{}
			continue
		}
		code = f.appendInstruction(code, recent, i)
		recent = [2]instruction{i, recent[0]}
	}
	return append(pieces, piece{code: code})
}

// parseExit ends a piece at a branch. Label 0 is the first one outside the blocks of the segments.
func (f *function) parseExit(code []byte, recent [2]instruction, op byte, label int) (p piece, known bool) {
	if f.hasJumps {
		label--
	}
	if label == 0 {
		return piece{code: code, exit: stopIfAsked}, f.mayStop && op == opBrIf
	}
	pc := recent[1].operand
	if label != -1 || !f.hasJumps || op != opBr || !recent[0].is(opLocalSet, localPC) || recent[1].op != opI32Const ||
		pc < 0 || pc >= int64(len(f.segmentOf)) {
		return piece{}, false
	}
	return piece{code: code[:len(code)-len(recent[0].code)-len(recent[1].code)], exit: jump, pc: int(pc)}, true
}

func (f *function) markResumed() {
	afterCall := true // the first segment is resumed when the stack has grown
	for i := range f.segments {
		s := &f.segments[i]
		s.isResumed = afterCall || s.beginsWithCall()
		afterCall = slices.ContainsFunc(s.pieces, func(p piece) bool { return p.exit == stopIfAsked && p.depth == 0 })
	}
}

// beginsWithCall reports whether the segment begins with a call. It ignores leading nop
// instructions, which Go emits where it has inlined a function.
func (s *segment) beginsWithCall() bool {
	const nop = string(rune(opNop))
	return len(s.pieces) > 0 && bytes.HasPrefix(bytes.TrimLeft(s.pieces[0].code, nop), startOfCall())
}

// firstPC returns the lowest pc of a segment. If there is no such segment, it returns the highest
// pc plus one.
func (f *function) firstPC(segment int) int {
	pc, _ := slices.BinarySearch(f.segmentOf, segment)
	return pc
}

// jumps is an iterator over all jumps: the segment of each, and the pc of its target.
func (f *function) jumps(yield func(from, pc int) bool) {
	for from, s := range f.segments {
		for _, p := range s.pieces {
			if p.exit == jump && !yield(from, p.pc) {
				return
			}
		}
	}
}
