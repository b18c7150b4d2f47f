// Package store is the deterministic state machine of one shard: keys with values and revisions,
// their expiry, results of writes that may be repeated, locks and decisions of transactions, the
// latest changes for watches, the slot table (shard 0 only), digests and snapshots.
//
// The log is its only input. The same entries produce the same state, byte for byte, on every
// replica and in every run. So no code here reads a clock, generates a random number, opens a file
// or a socket, starts a goroutine or depends on the order of a Go map; purity_test.go checks this.
// Time comes from the entries.
//
// A shard can hand some of its buckets over to a new shard. split.go has the commands for that,
// splitsnapshot.go builds the initial state of the new shard, and division.go divides a slot
// between the two shards.
//
// One goroutine calls Apply, Step, Advance, Configure, Publish and Restore. Any goroutine can call
// View, which returns the state as it was after some entry. Reading a View takes no lock, and later
// writes never change it, because rows are immutable and the trees of each slot are copied on
// write. Rows are stored in a B+ tree (rowTree); each row is a single allocation without pointers.
// Idempotency rows are small and numerous, so they are packed into the leaves of a separate tree
// (idempotencyTree). Taking a View is O(1), and snapshots are written from a View. Holding a View
// keeps the rows in memory that have been replaced since it was taken.
//
// Invariants that the code refers to:
//
//	S1  A View never changes after it was published, and it is published only when its entry is
//	    applied as a whole.
//	S2  The state machine keeps no reference to the memory of an entry or of a snapshot reader.
//	S3  The digest of a slot is the sum of the digests of its rows: it depends on the rows, not
//	    on their history.
//	S4  A snapshot is canonical: the same state has exactly one encoding.
//	S5  The applied index never goes back; an entry at or below it is never applied again.
package store
