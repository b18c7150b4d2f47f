package vm

import (
	"math"
	"math/rand/v2"
)

// pickPolicy biases the choice of the next goroutine while no fault makes the scheduler unfair. The
// bias changes at random from time to time. With purely uniform choices, one goroutine would hardly
// ever run ten steps before another runs its first, but some bugs need that. The idea is similar to
// probabilistic concurrency testing (Burckhardt et al., ASPLOS 2010), which changes the priorities
// of threads at random.
type pickPolicy struct {
	left   uint32  // choices until the next policy
	chance float64 // chance that a choice is unfair
	newest bool    // an unfair choice takes the goroutine that became ready last, instead of the first
}

// A policy lasts for 16 to 1,024 choices, with a log-uniform distribution.
const minPolicyPicks, maxPolicyPicks = 16, 1024

func (d *pickPolicy) pick(draw *rand.Rand, n, fair uint32) uint32 {
	if d.left == 0 {
		d.drawNext(draw)
	}
	d.left--
	switch {
	case d.chance == 0 || (d.chance < 1 && draw.Float64() >= d.chance):
		return fair
	case d.newest:
		return n - 1
	}
	return 0
}

func (d *pickPolicy) drawNext(draw *rand.Rand) {
	d.left = uint32(minPolicyPicks * math.Pow(maxPolicyPicks/minPolicyPicks, draw.Float64()))
	switch draw.IntN(6) {
	case 0:
		d.newest, d.chance = true, 0.6
	case 1:
		d.newest, d.chance = true, 0.95
	case 2:
		d.newest, d.chance = false, 1
	default:
		d.chance = 0
	}
}
