// Package membership tracks which cluster a node belongs to. It keeps the node's record on disk,
// and either creates a new cluster together with the other nodes or finds the existing cluster.
// README.md describes the protocol.
package membership
