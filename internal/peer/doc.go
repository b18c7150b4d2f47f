// Package peer implements the port on which the nodes of a cluster talk to each other. One port
// carries four kinds of streams: Raft, the HTTP API between nodes, control, and relayed
// connections. Each connection starts with a handshake of two small messages, in which the dialer
// says who it is and whom it wants to reach, and the server says who it is. A node of another
// cluster, a stale address, or a node that came back with a different disk is thus refused before
// Raft receives anything from it.
//
//	dialer -> server   hello:  kind of stream, own identity, intended target
//	server -> dialer   answer: own identity, or a refusal with a reason and advice
//
// After an accepted handshake the connection carries the stream's own protocol, starting with its
// first byte. An error from Dial therefore proves that nothing of that protocol was sent.
//
// The handshake protects against mistakes in the configuration. Protection against attackers is the
// job of [Security].
package peer
