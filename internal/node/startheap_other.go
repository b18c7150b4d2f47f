//go:build !linux

package node

// prepareHeap does nothing on this system.
func prepareHeap(string) bool { return false }
