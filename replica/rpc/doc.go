// Package rpc has both ends of the API between nodes. Client implements the interfaces of package
// kv by calls to other nodes. Server answers those calls from the same interfaces. Both ends of a
// call are in one file. README.md describes the protocol.
package rpc
