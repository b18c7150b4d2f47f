// Package shardrouter lets any node answer requests for any key. Router implements kv.Service, with
// one file for each kind of request. It looks up the key's shard in the Directory, and uses Shards
// to execute the request at a local or remote replica.
//
// A write is sent again only after proof that it was not applied. README.md has this rule in full.
package shardrouter
