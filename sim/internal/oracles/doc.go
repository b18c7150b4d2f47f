// Package oracles checks the promises of kvorum in a simulated cluster.
//
// A new oracle calls Journal.Fail with its name, and gets a line in list.go. Call it from
// Checker.Watch if it runs during the faults, from liveness.check if it runs after them, or from
// LogChecker.Check or Checker.CheckHistory if it reads the logs or the history at the end. Oracles
// for single Raft messages are in package tap.
package oracles
