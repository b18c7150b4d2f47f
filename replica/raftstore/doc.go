// Package raftstore keeps on disk what a replica must not forget: Raft's log, its term and vote,
// its snapshots, and whose data directory it is.
//
// Where does a log entry become durable? Raft calls Log.StoreLogs (log.go), which returns once the
// entry is synced in the node's journal. A follower acknowledges an entry only after that. A leader
// replicates meanwhile, but commits only after that (../raftguard/EARLY.md).
//
// README.md beside this file lists the files of a data directory, and says what a crash leaves in
// each.
//
// Open checks all of them before it writes anything (boltfile.go, logcheck.go, snapshotcheck.go).
// It refuses a damaged directory, and leaves it as it is.
package raftstore
