// Package replica is one replica of one shard as the other nodes see it: the request handler in
// front of the replication controller. It carries out requests (execute.go, batch.go, rows.go) at
// this replica and no other. How they are read and answered as HTTP is in package httpio.
//
// The handler is strict: what this replica does not own, or may not write because it does not lead,
// it refuses with 421 and proves by that that nothing was applied. Finding the right replica is the
// shard router's work.
package replica
