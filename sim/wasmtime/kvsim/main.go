// Command kvsim is cmd/kvsim with Wasmtime instead of wazero: the same runs in about half the time.
package main

import (
	"runtime"

	"github.com/kvorum/kvorum/sim/kvsim"
	"github.com/kvorum/kvorum/sim/wasmtime"
)

func main() {
	// A simulation runs in C most of the time, which Go's scheduler takes for waiting: with no more
	// CPUs than simulations it gives each CPU to another thread every few microseconds.
	// Two to spare make a campaign a third faster.
	runtime.GOMAXPROCS(runtime.NumCPU() + 2)
	kvsim.Main(wasmtime.New)
}
