// Package wasmtime runs simulations with Wasmtime, which is two to four times as fast as wazero,
// with the same results. It is a separate Go module because it needs cgo, a C compiler and 50 MB of
// compiled Wasmtime, which users of kvorum do not need. "make kvsim" builds it.
//
// cgo needs the directory of the headers: CGO_CFLAGS=-I$(go list -m -f '{{.Dir}}'
// github.com/bytecodealliance/wasmtime-go/v39)/build/include.
//
// Start reading at New. glue.c calls the C library.
package wasmtime
