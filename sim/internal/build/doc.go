// Package build compiles the two programs of a simulation for WebAssembly (wasip1): kvorum itself
// and the clients. kvorum has no code for the simulator. Instead, three files of Go's runtime are
// replaced during the build:
//
//   - The scheduler asks the simulator which goroutine runs next. Otherwise goroutines run almost
//     in the order in which they became ready, which hides bugs that occur on real hosts.
//   - The simulator can send signals, such as SIGTERM, which wasip1 does not have.
//   - A goroutine that reads, writes or syncs a file waits as long as the simulator says, while
//     other goroutines continue. Otherwise a slow disk would stop the whole program.
//
// The build also adds the counters of package coverage.
//
// Start reading at All.
package build
