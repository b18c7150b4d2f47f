// Package txn coordinates transactions over the keys of any shards, and ends those whose
// coordinator has failed. It keeps no durable state: locks and decisions are in the state machines
// of the shards. README.md describes the protocol.
package txn
