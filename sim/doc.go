// Package sim runs a whole kvorum cluster in simulated time and checks everything that it does. The
// nodes are the real program, compiled for WebAssembly. Time, network, disks, the order of
// goroutines and all faults come from a seed, so the same seed gives the same run.
//
// Start reading at Run (run.go). It builds a cluster (internal/cluster), injects faults
// (internal/faults) and checks the result (internal/oracles). The example shows how to run a
// simulation; docs/simulator.md explains the command kvsim.
package sim
