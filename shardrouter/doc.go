// Package shardrouter makes any node answer for any key. Router implements kv.Service, with one
// file for each kind of request. It finds the shard in the Directory, and has Shards carry the
// request out at a replica, local or remote.
//
// A write is sent again only after proof that it was not applied. README.md has this rule in full.
package shardrouter
