// Package optimize rewrites a WebAssembly program from Go's compiler so that it runs faster. The
// program makes the same system calls as before, and has the same bytes in its memory.
//
// Go must be able to resume a function after each call, when its goroutine goes on. So it divides
// the function into segments, and begins it with a table that selects one by the parameter "pc".
// Each jump sets pc and goes back to this table. An engine cannot see where such a jump ends, so it
// keeps all variables in memory, and the CPU predicts the jumps badly. This package makes
// forward jumps direct, and gives each loop a small table of its own.
//
// It also replaces short copies and fills, for which engines call a library, by loads and stores.
//
// Start reading at Program.
package optimize
