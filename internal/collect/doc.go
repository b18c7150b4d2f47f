// Package collect reads all shards at one moment, for backups and for listings that are snapshots.
// README.md has the protocol.
package collect
