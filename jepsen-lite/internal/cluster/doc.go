// Package cluster runs a real kvorum cluster for tests. The nodes are `kvorum serve` processes on
// loopback, or at the location that Options.Place returns. Each has its own data directory and log
// file, and can be killed, paused, terminated and restarted. The package signals only processes
// that it started, and queries the cluster only through its HTTP API.
package cluster
