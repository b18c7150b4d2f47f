//go:build !unix

package network

// OpenFiles is the limit of open files and connections of this process; 0 if it is not known.
func OpenFiles() uint64 { return 0 }
