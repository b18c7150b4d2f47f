// Package cluster is a simulated cluster: its nodes, clients, network and log. It offers what
// faults do to a cluster and what oracles read from it, and imports neither. Start reading at
// Cluster.
package cluster
