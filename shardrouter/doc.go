// Package shardrouter makes any node answer for any key. It knows which shard owns a key
// (directory.go) and who leads that shard (leader.go), and has a replica of the shard carry the
// request out: the local one in this process, others over the peer port (key.go, transport.go).
// Requests that concern several shards are in files of their own: listing.go, batch.go,
// transaction.go, keywatch.go, backup.go, deleteprefix.go, operations.go, cluster.go. The router
// also checks the rights of clients (access.go), splits shards (split.go), and moves replicas and
// leaders (balance.go).
//
// Where is a write retried? In Router.write (write.go). Which errors allow it says the function
// afterWrite there: a write is sent again only after proof that it was not applied, because no
// connection was made or the replica's refusal says so. If it was sent and no reply came, its
// outcome is unknown. Reads have no effect, so Router.read (read.go) asks all replicas until one
// answers.
//
// The router's copy of the slot table may be out of date. Each shard's own machine knows what the
// shard owns and refuses the rest, so an old table costs a hop and nothing else.
package shardrouter
