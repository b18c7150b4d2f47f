package counters

import "unsafe"

//go:wasmimport kvsim counters
func register(name string, first unsafe.Pointer, length uint32)

// Register gives a name to counters. They must be a package-level array that is not empty.
func Register(name string, counters []byte) {
	register(name, unsafe.Pointer(&counters[0]), uint32(len(counters)))
}
