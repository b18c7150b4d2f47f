// Command kvsim is cmd/kvsim with Wasmtime instead of wazero: the same runs in about half the time.
package main

import (
	"runtime"

	"github.com/kvorum/kvorum/sim/kvsim"
	"github.com/kvorum/kvorum/sim/wasmtime"
)

func main() {
	// A simulation spends most of its time in C, which Go's scheduler treats like a blocking system
	// call. If GOMAXPROCS is no larger than the number of simulations, the scheduler hands each
	// processor to another thread every few microseconds. Two spare processors make a campaign a
	// third faster.
	runtime.GOMAXPROCS(runtime.NumCPU() + 2)
	kvsim.Main(wasmtime.New)
}
