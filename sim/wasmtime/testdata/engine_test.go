package sim_test

import "github.com/kvorum/kvorum/sim/wasmtime"

// overlay.json puts this file in the place of sim/engine_test.go.
var newEngine = wasmtime.New
