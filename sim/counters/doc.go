// Package counters lets a simulated program tell the simulator the addresses of its counters, which
// are bytes that mark the code that has been executed. The simulator reads these bytes from the
// program's memory when the program ends, even after a crash. Only code that is generated during a
// build imports this package; see the packages coverage and patch. The package cannot be internal,
// because such code is also added to dependencies.
package counters
