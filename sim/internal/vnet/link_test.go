package vnet

import (
	"math/rand/v2"
	"testing"
)

// TestLossFactorChangesTheLoss: with the same chance of loss, links lose different numbers of
// packets.
func TestLossFactorChangesTheLoss(t *testing.T) {
	for factor, want := range map[float64]int{0: 300, 0.2: 60, 1.8: 540} {
		l := &Link{conditions: Conditions{Loss: 0.3, LossFactor: factor}, draw: rand.New(rand.NewPCG(1, 2))}
		for range 1000 {
			l.passes()
		}
		if lost := int(l.Carried.Lost); lost < want-50 || lost > want+50 {
			t.Errorf("factor %v: %d of 1000 packets were lost, want about %d", factor, lost, want)
		}
	}
}
