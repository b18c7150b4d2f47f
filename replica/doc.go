// Package replica carries out requests at one replica of one shard, on top of its controller.
// Replica has the data calls, and Admin those that observe and manage it. Package rpc serves both
// to other nodes.
//
// A replica never forwards. What it does not own, or may not write because it does not lead, it
// refuses, which proves that nothing was applied. Finding the right replica is the router's work.
package replica
