package vm

import "encoding/binary"

// Memory is the memory of a program at one moment. When the program goes on, the memory may move.
type Memory []byte

// Read returns n bytes at an address, without copying them, or false if the address is invalid.
func (m Memory) Read(at, n uint32) ([]byte, bool) {
	if uint64(at)+uint64(n) > uint64(len(m)) {
		return nil, false
	}
	return m[at : uint64(at)+uint64(n) : uint64(at)+uint64(n)], true
}

// Write copies b to an address. It returns false if the address is invalid.
func (m Memory) Write(at uint32, b []byte) bool {
	to, ok := m.Read(at, uint32(len(b)))
	copy(to, b)
	return ok
}

// WriteUint32 writes a number in little-endian order.
func (m Memory) WriteUint32(at, v uint32) bool {
	to, ok := m.Read(at, 4)
	if ok {
		binary.LittleEndian.PutUint32(to, v)
	}
	return ok
}

// WriteUint64 writes a number in little-endian order.
func (m Memory) WriteUint64(at uint32, v uint64) bool {
	to, ok := m.Read(at, 8)
	if ok {
		binary.LittleEndian.PutUint64(to, v)
	}
	return ok
}

// ReadUint32 reads a number in little-endian order.
func (m Memory) ReadUint32(at uint32) (uint32, bool) {
	b, ok := m.Read(at, 4)
	if !ok {
		return 0, false
	}
	return binary.LittleEndian.Uint32(b), true
}
