// Package disk simulates a file system that knows which data is durable and what a power loss can
// destroy.
//
// A change first exists only in the cache, which is what a running program sees. Sync makes the
// changes of a file or directory durable. Crash simulates a power loss. According to a Plan, it
// keeps all, none, a prefix or an arbitrary subset of the unsynced changes, and it may leave a
// write incomplete. Creating, renaming or removing a name is a change of the directory, and needs a
// sync of the directory.
//
// Start reading at Disk; crash.go simulates the power loss.
package disk
