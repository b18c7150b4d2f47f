package kv

import (
	"crypto/rand"
	"encoding/hex"
	"strings"
)

// A replica's id in Raft is never used again in its shard: a replica that has lost its disk has
// forgotten what it promised, and must not be taken for the old one. The first replicas have the
// name of their node as id, later ones have a random part behind it.

const idSeparator = "~"

// NewReplicaID returns an id for a new replica on a node.
func NewReplicaID(node string) string {
	var random [6]byte
	_, _ = rand.Read(random[:]) // never fails
	return node + idSeparator + hex.EncodeToString(random[:])
}

// NodeOf is the node of a replica.
func NodeOf(id string) string {
	node, _, _ := strings.Cut(id, idSeparator)
	return node
}
