// Package node runs one node: it joins its cluster, creates and deletes its replicas (join.go,
// replicas.go), and starts and stops everything that belongs to it. dev.go runs a whole cluster of
// such nodes in one process.
package node
