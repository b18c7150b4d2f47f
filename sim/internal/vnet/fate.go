package vnet

import "time"

// Fate is what happens to the bytes of one write, apart from the conditions of its link.
type Fate struct {
	// Delay holds them back, and with them all later bytes in the same direction. They arrive even
	// if the sender closes the connection meanwhile, and the receiver has time to act on them.
	Delay time.Duration
	// Reset ends the connection at both sides when the share Delivered of the bytes, from 0 to 1,
	// has arrived.
	Reset     bool
	Delivered float64
}

// endAfterDelay is the least time between delayed bytes and the end of their stream. A server that
// sees both at once mostly cancels the request.
const endAfterDelay = 100 * time.Millisecond
