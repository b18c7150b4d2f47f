// Package rpc implements both ends of the API between nodes. Client implements the interfaces of
// package kv by calling other nodes. Server answers those calls by calling local implementations of
// the same interfaces. The client and server code for each call are in the same file. README.md
// describes the protocol.
package rpc
