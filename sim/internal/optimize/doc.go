// Package optimize rewrites a WebAssembly program from Go's compiler so that it runs faster. The
// program makes the same system calls as before, and has the same bytes in its memory.
//
// Go must be able to resume a function after each call, when its goroutine continues. The compiler
// therefore divides each function into segments, and begins the function with a branch table that
// selects a segment by the parameter "pc". Each jump sets pc and goes back to this table. An engine
// cannot see where such a jump ends, so it keeps all variables in memory, and the CPU predicts the
// jumps badly. This package makes forward jumps direct, and gives each loop its own small table.
//
// The package also replaces short memory copies and fills, for which engines call a library
// function, with loads and stores.
//
// Start reading at Program.
package optimize
