// Package store is the deterministic state machine of one shard: keys with values and revisions,
// their expiry, rows for idempotency keys, locks and decisions of transactions, the latest changes
// for watches, the slot table (shard 0 only), digests and snapshots.
//
// Its only input is the log. The same entries give the same state machine, byte for byte, on every
// replica and in every run. So no code here reads a clock, draws a random number, opens a file or a
// socket, starts a goroutine or depends on the order of a Go map; purity_test.go checks this. Time
// comes from the entries.
//
// A shard can hand places to a new shard; split.go has the commands, splitsnapshot.go what the new
// shard begins with, and division.go how a slot is divided.
//
// One goroutine calls Apply, Advance, Configure and Restore. Any goroutine can call View, which
// returns the state machine as it was after some entry. Reading a View takes no lock, and later
// writes never change it: rows are immutable, and the trees of each slot are copied on write. Rows
// are in a B+ tree (rowTree), one allocation for each, without pointers. Idempotency rows are small
// and many, so they are stored side by side in the leaves of a tree of their own (idempotencyTree).
// A View is also the snapshot, in O(1); holding one costs the memory of the rows that were replaced
// since.
//
// Invariants that the code refers to:
//
//	S1  A View never changes after it was published, and it is published only when its entry is applied as a whole.
//	S2  The state machine keeps no reference to the memory of an entry or of a snapshot reader.
//	S3  The digest of a slot is the sum of the digests of its rows: it depends on the rows, not on their history.
//	S4  A snapshot is canonical: the same state has exactly one encoding.
//	S5  The applied index never goes back; an entry at or below it is never applied again.
package store
