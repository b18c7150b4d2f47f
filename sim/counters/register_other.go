//go:build !wasip1

package counters

// Register does nothing outside of a simulation.
func Register(string, []byte) {}
