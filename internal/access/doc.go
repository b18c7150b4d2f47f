// Package access implements the cluster's secret, with which nodes prove to each other that they
// belong to the cluster, and the tokens with which clients prove who they are.
package access
