// Package manager maintains a cluster and carries out the commands of its administrators. It
// balances replicas and leaders, replaces lost replicas, splits shards, drains nodes, registers
// addresses, and reports the cluster's status. README.md describes the protocols.
//
// It stores nothing itself, and reaches nodes only through the interfaces of package kv. It checks
// no permissions. Package placement decides where replicas belong.
package manager
