// Package access has the cluster's secret, from which nodes prove to each other that they belong
// together, and the tokens by which clients prove who they are.
package access
