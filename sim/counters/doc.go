// Package counters tells the simulator where a simulated program marks the code that it has
// executed. The simulator reads these bytes from the program's memory when the program ends, also
// after a crash. Only code that is generated during a build imports this package: see the packages
// coverage and patch. It cannot be internal, because that code is also added to dependencies.
package counters
