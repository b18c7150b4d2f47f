package optimize

import "encoding/binary"

const (
	vectorBytes = 16
	vectorLoad  = 0
	vectorStore = 11
	vectorConst = 12

	maxInlineBytes = 128 // the vectors of a copy fit into the registers of a CPU

	scratchLocals = 2 // for the source and target addresses of a copy
)

// appendInstruction appends instruction i to code. recent holds the last two instructions in code,
// newest first. A short copy or fill of constant length is replaced with vector loads and stores.
func (f *function) appendInstruction(code []byte, recent [2]instruction, i instruction) []byte {
	length := int(recent[0].operand)
	if i.op != opExtended || recent[0].op != opI32Const || length < vectorBytes || length > maxInlineBytes {
		return append(code, i.code...)
	}
	switch withoutLength := code[:len(code)-len(recent[0].code)]; {
	case i.operand == memoryCopy:
		return f.appendCopy(withoutLength, length)
	case i.operand == memoryFill && recent[1].is(opI32Const, 0):
		return f.appendClear(withoutLength[:len(withoutLength)-len(recent[1].code)], length)
	}
	return append(code, i.code...)
}

// appendCopy loads everything before it stores anything, because source and target may overlap.
func (f *function) appendCopy(code []byte, length int) []byte {
	target, source := f.scratchLocal, f.scratchLocal+1
	code = appendIndexed(appendIndexed(code, opLocalSet, source), opLocalSet, target)
	offsets := vectorOffsets(length)
	for _, offset := range offsets {
		code = appendIndexed(appendIndexed(code, opLocalGet, target), opLocalGet, source)
		code = appendAccess(code, vectorLoad, offset)
	}
	for i := range offsets {
		code = appendAccess(code, vectorStore, offsets[len(offsets)-1-i])
	}
	return code
}

func (f *function) appendClear(code []byte, length int) []byte {
	code = appendIndexed(code, opLocalSet, f.scratchLocal)
	for _, offset := range vectorOffsets(length) {
		code = append(appendIndexed(code, opLocalGet, f.scratchLocal), opVector, vectorConst)
		code = appendAccess(append(code, make([]byte, vectorBytes)...), vectorStore, offset)
	}
	return code
}

// vectorOffsets returns the offsets of vectors that together cover length bytes. The last two
// vectors may overlap.
func vectorOffsets(length int) (offsets []int) {
	for offset := 0; offset < length; offset += vectorBytes {
		offsets = append(offsets, min(offset, length-vectorBytes))
	}
	return offsets
}

func appendAccess(code []byte, access byte, offset int) []byte {
	const anyAlignment = 0
	return binary.AppendUvarint(append(code, opVector, access, anyAlignment), uint64(offset))
}
