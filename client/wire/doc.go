// Package wire defines what the server, the clients and the checker must agree on: header names,
// the outcomes of operations, the table of problem codes, and the JSON bodies of the HTTP API. It
// imports no other kvorum package and starts no goroutines.
package wire
