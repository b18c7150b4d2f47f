// Package controller makes a node a member of its shard's Raft group. It batches writes into log
// entries, decides when a read is linearizable, and looks after leadership, members, snapshots and
// the disk. Raft itself runs in replica/raftguard, on the stores of replica/raftstore.
//
// Controller is all that callers see (api.go, propose.go, status.go). newController shows its
// components, and which ones each of them uses. ../README.md follows a write and a read through
// them. Guards, such as G7, are described in ../raftguard/README.md.
package controller
