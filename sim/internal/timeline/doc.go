// Package timeline is the clock of a simulation: a queue of events, ordered by simulated time. One
// goroutine runs the events one after the other. Nothing here depends on real time or on random
// numbers, so the same events always run in the same order.
//
// Start reading at Timeline.
package timeline
