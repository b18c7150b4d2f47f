// Package raftstore keeps on disk what a replica must not forget: Raft's log, term and vote, the
// snapshots, and the identity of the data directory.
//
// A log entry becomes durable in Log.StoreLogs (log.go), which returns once the entry is synced in
// the node's journal. A follower acknowledges the entry only after that. A leader replicates the
// entry while it is being written, but commits it only after it is synced (../raftguard/EARLY.md).
//
// README.md lists the files of a data directory, and describes the state in which a crash can leave
// each of them.
//
// Open checks all these files before it writes anything (boltfile.go, logcheck.go,
// snapshotcheck.go). It refuses a damaged directory and leaves it unchanged.
package raftstore
