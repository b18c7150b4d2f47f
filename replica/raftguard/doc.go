// Package raftguard runs hashicorp/raft with workarounds for its defects, called guards. It wraps
// raft's transport and stores, and does not fork the library. README.md describes each guard.
//
// Each replica has one Handle, through which it reaches the current Instance of raft. Start starts
// the first instance and returns a Supervisor, which replaces the instance if it gets stuck.
package raftguard
