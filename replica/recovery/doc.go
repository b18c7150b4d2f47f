// Package recovery makes a backup from the data directories of stopped nodes, without changing
// these directories. The backup is meant to be restored into a new cluster, so that lost nodes that
// come back later cannot cause a split brain.
//
// The rules:
//
//  1. Each intact replica is replayed to the end of its log, because the end may hold acknowledged
//     writes. A damaged replica is reported and not used.
//  2. Each key is taken from its newest owner: the highest epoch, then the highest last term, then
//     the longest log. The split snapshot that a parent keeps for a new shard counts as a copy of
//     that shard.
//  3. A copy is current if no replica of its shard is ahead of it, and a majority of its voters was
//     read. It would win an election, so it has all acknowledged writes (Leader Completeness;
//     Ongaro's thesis, 3.6). All other copies are reported as stale.
//  4. The log of a stale copy may end with entries that a majority has overwritten. Each key that
//     has changed after the known commit index is reported as uncertain.
//  5. An open transaction is finished by its decision, or aborted if there is none. Decisions are
//     deleted when their transactions are finished, so a missing decision may have been a commit.
//     Therefore each open transaction with a known key outside the current copies is reported.
//  6. A shard is missing if its keys have no copy, if they come from an earlier owner, or if they
//     come from a first state that the parent has released. In the last two cases the backup has
//     the old keys, and the shard is reported as missing all the same.
//  7. An uncertain key gets a new revision, because the lost majority may have given its revision
//     to another value of that key.
//
// The simulator's oracle "recovery" compares these claims with the committed logs.
package recovery
