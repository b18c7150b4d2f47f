package vnet

import (
	"math/rand/v2"
	"testing"
	"time"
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

func TestDelayedBytesArriveAfterTheSenderHasClosed(t *testing.T) {
	c := connect(t)
	c.b.network.Fate = func() Fate { return Fate{Delay: time.Second} }
	c.near.Write([]byte("late"), c.line.Now())
	c.near.Close(c.line.Now())
	if c.run(990 * time.Millisecond); c.far.Readable() {
		t.Error("something has arrived early")
	}
	if c.run(50 * time.Millisecond); string(c.far.in) != "late" || c.far.ended {
		t.Errorf("got %q and the end (%t), want only the bytes", c.far.in, c.far.ended)
	}
	if c.run(endAfterDelay); !c.far.ended {
		t.Error("the stream does not end")
	}
}

func TestResetComesAfterAShareOfTheBytes(t *testing.T) {
	for share, want := range map[float64]string{0: "", 0.5: "ab", 1: "abcd"} {
		c := connect(t)
		c.b.network.Fate = func() Fate { return Fate{Reset: true, Delivered: share} }
		c.near.Write([]byte("abcd"), c.line.Now())
		if c.run(time.Second); string(c.far.in) != want || c.far.broken != ECONNRESET || c.near.broken != ECONNRESET {
			t.Errorf("share %v: got %q, errors %v and %v", share, c.far.in, c.far.broken, c.near.broken)
		}
	}
}
