// Package membership knows which cluster a node belongs to. It keeps the node's record on disk, and
// creates a new cluster together with the other nodes or finds the one that is there. README.md
// describes the protocol.
package membership
