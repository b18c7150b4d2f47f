// Package coverage measures which statements of kvorum were executed in simulations.
//
// Instrument adds a counter to each block of statements during the build. "go build -cover" cannot
// be used for two reasons: its programs write their counters when they exit, which a crashed node
// never does, and it does not read the overlay that holds a patch.
package coverage
