package vm

import (
	"context"
	"encoding/binary"
)

// Engine compiles programs. It is safe for concurrent use. All engines give the same results,
// including the trace and every byte of memory.
type Engine interface {
	Load(ctx context.Context, binary []byte) (Program, error)
	Close(ctx context.Context) error // also frees all programs
}

// Program is a compiled program.
type Program interface {
	// Run runs the function _start of a new instance and returns when it ends. It calls m.Call for
	// each system call. If m.Call panics, the program ends and Run returns the value of the panic.
	Run(ctx context.Context, m *Machine) error
}

// Options of an engine.
type Options struct {
	Interpreter bool   // slow; to test the compiler
	Cache       string // directory that keeps compiled programs; "": do not keep them
	MemoryPages uint32 // maximum memory of a VM in pages of 64 KiB; default 4096
}

// WithDefaults replaces zero values by the defaults.
func (o Options) WithDefaults() Options {
	if o.MemoryPages == 0 {
		o.MemoryPages = 4096
	}
	return o
}

// Import is a system call that programs can import. In Params and Results, i stands for i32 and I
// for i64. There is at most one result.
type Import struct {
	Module, Name    string
	Params, Results string
}

// Imports lists all system calls. Their positions are their numbers in the trace.
func Imports() (list []Import) {
	for _, module := range hostModules() {
		for _, f := range module.functions {
			list = append(list, Import{module.name, f.name, f.params, f.results})
		}
	}
	return list
}

// Call runs a system call. The stack has the arguments; the result, if any, is written to stack[0].
// The call may suspend the VM for a while, so that the rest of the simulation can continue. It
// panics when the program must end.
func (m *Machine) Call(number uint32, stack []uint64, memory Memory) {
	f := &m.functions[number]
	m.memory = memory
	if f.unobserved {
		f.call(m, memory, stack)
		return
	}
	m.enter(f.number, f.cost)
	for i, c := range f.params {
		if c == 'i' {
			stack[i] = uint64(uint32(stack[i])) // the upper half is undefined
		}
	}
	var result uint64
	if f.io != nil {
		m.kernel.now = m.Now()
		result = f.io(&m.kernel, memory, stack)
	} else {
		result = f.call(m, memory, stack)
	}
	m.Trace.call(m, f.number, stack[:len(f.params)], result)
	if f.results != "" {
		stack[0] = result
	}
}

// Memory is the memory of a program at one moment. It is valid only until the program continues,
// because the memory may then move.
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
