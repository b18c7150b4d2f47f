package optimize

import (
	"encoding/binary"
	"slices"
)

// maxComparisons is the number of entry points that a loop tests with comparisons before it falls
// back to its branch table. Most loops have no more entry points than that, and CPUs predict a
// comparison better than a table.
const maxComparisons = 4

// loop is a range of segments that contains backward jumps together with their targets. Overlapping
// loops are merged. WebAssembly can enter a loop only at its top, so a jump into a loop, or
// backwards within it, still has to set pc.
type loop struct {
	first, last int
	entries     []int // the pc of each such jump
}

// label is a target of branches.
type label struct {
	kind    labelKind
	segment int
}

type labelKind int

const (
	beforeSegment labelKind = iota
	beforeLoop              // just before the loop, outside of it
	topOfLoop
	stopped // the outer block of the function
	invalid // a pc at which no function is resumed: the program ends
)

// writer writes the optimized version of one function.
type writer struct {
	*function
	out      []byte
	loopOf   []*loop // by segment; nil outside of loops
	isTarget map[label]bool
	depth    int           // number of open blocks
	depthOf  map[label]int // the depth inside each label's block
}

func (f *function) write() []byte {
	w := &writer{function: f, loopOf: f.findLoops(), isTarget: map[label]bool{}, depthOf: map[label]int{}}
	w.findTargets()
	w.out = binary.AppendUvarint(nil, uint64(f.localGroups+1))
	w.out = slices.Concat(w.out, f.locals, []byte{scratchLocals, typeI32}, loadStackPointer())
	if f.mayStop {
		w.open(opBlock, label{kind: stopped})
	}
	for i := len(f.segments) - 1; i >= 0; i-- {
		if l := w.loopOf[i]; l == nil || l.first == i {
			w.openIfTarget(w.fromOutside(i))
		}
	}
	w.writeResumption()
	for i := range f.segments {
		if l := w.loopOf[i]; l == nil {
			w.writeSegment(i)
		} else if l.first == i {
			w.writeLoop(l)
		}
	}
	return append(w.out, f.endingAfterLoop()...)
}

func (f *function) findLoops() []*loop {
	lastSource := slices.Repeat([]int{-1}, len(f.segments))
	for from, pc := range f.jumps {
		if to := f.segmentOf[pc]; to <= from {
			lastSource[to] = from
		}
	}
	loopOf, present := make([]*loop, len(f.segments)), &loop{last: -1}
	for i, source := range lastSource {
		if i > present.last && source >= 0 {
			present = &loop{first: i}
		}
		if present.last = max(present.last, source); i <= present.last {
			loopOf[i] = present
		}
	}
	return loopOf
}

// findTargets finds the labels that need a block, and the entries of loops.
func (w *writer) findTargets() {
	enter := func(l *loop, pc int) {
		if !slices.Contains(l.entries, pc) {
			l.entries = append(l.entries, pc)
		}
		w.isTarget[label{beforeSegment, w.segmentOf[pc]}] = true
	}
	for from, pc := range w.jumps {
		to := w.target(from, pc)
		if w.isTarget[to] = true; to.kind != beforeSegment {
			enter(w.loopOf[to.segment], pc)
		}
	}
	for i, s := range w.segments {
		if l := w.loopOf[i]; l != nil && l.first == i {
			enter(l, w.firstPC(i))
		}
		if s.isResumed {
			w.isTarget[w.fromOutside(i)], w.isTarget[label{beforeSegment, i}] = true, true
		}
	}
}

// target returns the label to which a jump from segment from to pc branches. If that is the start
// of a loop, the loop then dispatches on pc.
func (w *writer) target(from, pc int) label {
	switch to := w.segmentOf[pc]; {
	case to <= from:
		return label{topOfLoop, w.loopOf[to].first}
	case w.loopOf[to] == w.loopOf[from]:
		return label{beforeSegment, to}
	default:
		return w.fromOutside(to)
	}
}

// fromOutside returns the label through which code outside a segment's loop reaches the segment.
func (w *writer) fromOutside(segment int) label {
	if l := w.loopOf[segment]; l != nil {
		return label{beforeLoop, l.first}
	}
	return label{beforeSegment, segment}
}

// writeResumption writes the branch table that resumes the function. An ordinary call, which has pc
// 0, skips the table.
func (w *writer) writeResumption() {
	w.out = append(w.out, opLocalGet, localPC, opIf, noResult)
	w.depth++
	w.writeTable(0, len(w.segments)-1, func(segment int) (label, bool) {
		return w.fromOutside(segment), w.segments[segment].isResumed
	})
	w.close()
}

func (w *writer) writeLoop(l *loop) {
	w.setPC(w.firstPC(l.first))
	w.closeIfTarget(label{beforeLoop, l.first})
	w.open(opLoop, label{topOfLoop, l.first})
	for i := l.last; i >= l.first; i-- {
		w.openIfTarget(label{beforeSegment, i})
	}
	for _, pc := range l.entries[:min(len(l.entries), maxComparisons)] {
		w.out = append(appendConstant(append(w.out, opLocalGet, localPC), pc), opI32Eq)
		w.branch(opBrIf, label{beforeSegment, w.segmentOf[pc]}, 0)
	}
	w.writeTable(l.first, l.last, func(segment int) (label, bool) {
		isEntry := slices.ContainsFunc(l.entries, func(pc int) bool { return w.segmentOf[pc] == segment })
		return label{beforeSegment, segment}, isEntry || w.segments[segment].isResumed
	})
	for i := l.first; i <= l.last; i++ {
		w.writeSegment(i)
	}
	w.close()
}

// writeTable branches by pc to one of the segments from first to last. The fewer segments it can
// reach, the fewer variables an engine must keep alive for them.
func (w *writer) writeTable(first, last int, wayTo func(segment int) (way label, reachable bool)) {
	w.open(opBlock, label{kind: invalid})
	from, to := w.firstPC(first), w.firstPC(last+1)
	w.out = append(appendConstant(append(w.out, opLocalGet, localPC), from), opI32Sub)
	w.out = appendIndexed(w.out, opBrTable, to-from)
	for _, segment := range w.segmentOf[from:to] {
		distance := 0 // to the label invalid
		if way, reachable := wayTo(segment); reachable {
			distance = w.depth - w.depthOf[way]
		}
		w.out = binary.AppendUvarint(w.out, uint64(distance))
	}
	w.out = append(w.out, 0)
	w.close()
	w.out = append(w.out, opUnreachable)
}

func (w *writer) writeSegment(number int) {
	w.closeIfTarget(label{beforeSegment, number})
	for _, p := range w.segments[number].pieces {
		w.out = append(w.out, p.code...)
		switch p.exit {
		case stopIfAsked:
			w.branch(opBrIf, label{kind: stopped}, p.depth)
		case jump:
			to := w.target(number, p.pc)
			if to.kind != beforeSegment {
				w.setPC(p.pc)
			}
			w.branch(opBr, to, p.depth)
		}
	}
}

func (w *writer) setPC(pc int) { w.out = append(appendConstant(w.out, pc), opLocalSet, localPC) }

// branch appends a branch to a label. inner is the number of the segment's own blocks that are open
// at the branch.
func (w *writer) branch(op byte, to label, inner int) {
	w.out = appendIndexed(w.out, op, inner+w.depth-w.depthOf[to])
}

func (w *writer) open(op byte, l label) {
	w.out = append(w.out, op, noResult)
	w.depth++
	w.depthOf[l] = w.depth
}

func (w *writer) close() {
	w.out = append(w.out, opEnd)
	w.depth--
}

func (w *writer) openIfTarget(l label) {
	if w.isTarget[l] {
		w.open(opBlock, l)
	}
}

func (w *writer) closeIfTarget(l label) {
	if w.isTarget[l] {
		w.close()
	}
}
