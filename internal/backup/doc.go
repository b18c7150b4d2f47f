// Package backup takes backups of all shards at one moment, and prepares a cluster for a restore.
// README.md describes both protocols. Package archive has the file format.
package backup
