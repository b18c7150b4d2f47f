// Package txn coordinates transactions over keys in any shards, and completes or aborts
// transactions whose coordinator has failed. It keeps no durable state: locks and decisions are in
// the state machines of the shards. README.md describes the protocol.
package txn
