//go:build integration

package node_test

import (
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

// In real time clients need no pause, so requests are in flight during each step of a change.
func TestNothingIsLostUnderFullLoad(t *testing.T) {
	changeWhileClientsWrite(t, newCluster(t, testcluster.Options{Nodes: 3}), 0)
}
