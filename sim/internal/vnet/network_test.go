package vnet

import (
	"testing"
	"time"
)

type countingProgram struct {
	wakes int
	ended bool
}

func (p *countingProgram) Wake()         { p.wakes++ }
func (p *countingProgram) Running() bool { return !p.ended }

// A program that is not woken sees its replies only when one of its timers ends.
func TestAllProgramsOfAHostAreWoken(t *testing.T) {
	c := connect(t)
	ended, first, second := &countingProgram{ended: true}, &countingProgram{}, &countingProgram{}
	for _, p := range []Program{ended, first, second} {
		c.b.Attach(p)
	}
	if _, errno := c.near.Write([]byte("x"), c.line.Now()); errno != 0 {
		t.Fatal(errno)
	}
	c.run(time.Second)
	if ended.wakes > 0 || first.wakes == 0 || second.wakes == 0 {
		t.Errorf("woken: the one that has ended %d times, the first %d, the second %d",
			ended.wakes, first.wakes, second.wakes)
	}
}
