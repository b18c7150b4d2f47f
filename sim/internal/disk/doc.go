// Package disk simulates a file system that knows which data is durable and what a power loss can
// destroy.
//
// A change first exists only in the cache, which is what a running program sees. Sync makes the
// changes of a file or directory durable. Crash simulates a power loss: of the changes that were
// not synced it keeps all, none, the first ones or any of them, as a Plan says, and the last write
// may be incomplete. A new, renamed or removed name is a change of its directory and needs a sync
// of the directory.
//
// Start reading at Disk; crash.go simulates the power loss.
package disk
