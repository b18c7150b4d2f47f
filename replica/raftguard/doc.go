// Package raftguard runs hashicorp/raft with workarounds for its defects, called guards. It wraps
// raft's transport and stores, and does not fork the library. README.md describes each guard.
//
// A replica has one Handle, through which it reaches the present Instance of raft. Start starts the
// first instance, and returns the Supervisor that replaces one that is stuck.
package raftguard
