// Package coverage measures which statements of kvorum were executed in simulations.
//
// Instrument adds a counter to each block of statements during the build. "go build -cover" does
// not fit: its programs write their counters at exit, which a crashed node never reaches, and it
// does not read the overlay that holds a patch.
package coverage
