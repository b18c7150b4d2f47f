// Package controller makes a node a member of its shard's Raft group. It batches writes into log
// entries, decides when a read is linearizable, and looks after leadership, members, snapshots and
// the disk. Raft itself runs in replica/raftguard, on the stores of replica/raftstore.
//
// Callers use only Controller (api.go, propose.go, status.go). newController lists its components
// and their dependencies. ../README.md follows a write and a read through these components, and
// defines the rules W1 to W6. The guards, such as G7, are described in ../raftguard/README.md.
package controller
