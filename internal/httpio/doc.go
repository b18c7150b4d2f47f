// Package httpio is what the router and the replicas share of the HTTP API. Both read a request
// for a key with ParseRequest, its body with ReadValue or ReadBatch, and answer with Reply.Write,
// Fail, WriteJSON or, line by line, a Stream. Conditions evaluates If-Match and If-None-Match;
// Session is the token by which clients read their own writes. What a request does is not decided
// here: see packages shardrouter and replica.
package httpio
