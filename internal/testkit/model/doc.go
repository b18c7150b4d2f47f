// Package model is the reference model of a shard's state machine: the rules of store/README.md and
// docs/http-api.md, written with plain maps. Package commitlog executes each log with it and with
// package store, and compares the two.
//
// The model shares no logic with store. It uses store's plain data types and their named values,
// but no function, method or limit; internal/archtest checks this. When a rule changes, change it
// in both packages.
//
// The model leaves out the members of the Raft group, which sim/internal/tap checks, and times
// above 2^60 ms.
package model
