// Package proxysync keeps a running HAProxy up to date through its admin socket. HAProxy's
// configuration names neither shards nor nodes. Instead, this package assigns addresses to the
// servers of its backends as nodes come and go. It also maintains the slot map, which tells HAProxy
// the shard of each slot, and which servers have each shard's leader and replicas.
//
// All of this is an optimisation. HAProxy runs its own health checks, and nodes forward requests
// for other shards. So HAProxy keeps working if this package stops, and a wrong map costs an extra
// hop but never causes a wrong answer.
package proxysync
