// Package nodedisk reads the data directory of a node, as a crash left it, and checks it: by itself
// (Image.Problems) and against an earlier image (Check). It shares no code with the node, so that
// a bug in how the node writes is not repeated in how it is read. The log file is opened with
// bbolt, after a check of its pages here, because bbolt panics in a goroutine of its own on some
// damaged files.
package nodedisk
