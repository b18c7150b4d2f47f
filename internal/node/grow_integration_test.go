//go:build integration

package node

import "testing"

// In real time clients need no pause, so requests are in flight during each step of a change.
func TestNothingIsLostUnderFullLoad(t *testing.T) {
	changeWhileClientsWrite(t, newGrowingCluster(t, 3), 0)
}
