// Package vnet simulates the network: hosts with names, and connections that behave like TCP. Bytes
// arrive complete and in order, or not at all. A lost packet is sent again after a delay that
// doubles each time, and if the network fails for too long, the connection breaks. A host that has
// restarted answers with a reset; a host that is down does not answer. The two directions between
// two hosts have their own delays, losses and failures.
//
// Packets are never duplicated, reordered or corrupted, because TCP hides the first two and detects
// the third.
//
// Start reading at Network; link.go simulates one direction between two hosts.
package vnet
