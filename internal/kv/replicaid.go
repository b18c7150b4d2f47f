package kv

import (
	"crypto/rand"
	"encoding/hex"
	"strings"
)

// A replica's Raft ID is never reused within its shard. A replica that has lost its disk has
// forgotten its votes and the entries that it acknowledged, so its replacement must not be mistaken
// for it. The initial replicas use the name of their node as ID; later replicas add a random
// suffix.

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
