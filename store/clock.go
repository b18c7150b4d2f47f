package store

// Reading is a reading of the leader's stopwatch, which the leader writes into each entry. A leader
// starts its stopwatch at 0, at a moment no earlier than the creation of the last entry of an
// earlier term.
type Reading struct {
	Term    uint64 // the term in which the stopwatch was started, or 0 if it is not running
	Elapsed uint64 // ms
}

// advance adds the time that has passed since the previous entry to the state machine's time, which
// is elapsed time in ms. That time grows only by the difference between two readings of the same
// term, so no interval is counted twice and wall clocks have no influence. A reading whose term
// differs from the entry's term is ignored, because it was taken during a leadership that has
// ended.
func (p *position) advance(term uint64, now Reading) {
	if p.stopwatch.Term != term {
		p.stopwatch = Reading{Term: term}
	}
	if now.Term == term && now.Elapsed > p.stopwatch.Elapsed {
		p.time = min(p.time+min(now.Elapsed-p.stopwatch.Elapsed, maxTime), maxTime)
		p.stopwatch.Elapsed = now.Elapsed
	}
}

// ElapsedBeforeTerm returns the part of Elapsed that was counted by the leaders of earlier terms,
// in ms.
func (v *View) ElapsedBeforeTerm() uint64 { return v.time - min(v.time, v.stopwatch.Elapsed) }

// maxTime limits times, so that sums never overflow, whatever an entry contains.
const maxTime = 1 << 60
