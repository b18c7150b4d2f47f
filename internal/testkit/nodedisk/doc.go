// Package nodedisk reads the data directory of a node, as a crash left it, and checks it both on
// its own (Image.Problems) and against an earlier image (Check). It shares no code with the node,
// so that a bug in the node's writing code is not repeated in this reader. The log file is opened
// with bbolt, but only after this package has checked its pages, because some damaged files make
// bbolt panic in a separate goroutine.
package nodedisk
