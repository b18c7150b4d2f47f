// Package cluster is a simulated cluster: its nodes, clients, network and log. It provides the
// operations that package faults uses to disturb a cluster and the state that package oracles
// inspects, and imports neither package. Start reading at Cluster.
package cluster
