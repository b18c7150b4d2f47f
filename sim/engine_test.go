package sim_test

import "github.com/kvorum/kvorum/sim/internal/vm"

// newEngine runs the VMs of sharedLab. "make test-sim-wasmtime" replaces this file by
// wasmtime/testdata/engine_test.go. A build tag would make Wasmtime a dependency of this module.
var newEngine = vm.NewWazero
