package store

// Reading is the elapsed time that a leader writes into each entry. A leader starts its stopwatch
// at 0, not before the last entry of earlier leaders was made.
type Reading struct {
	Term    uint64 // in which the stopwatch was started; 0: none runs
	Elapsed uint64 // ms
}

// advance adds the time that passed since the last entry. The time of the state machine is elapsed
// time, in ms. It grows only by the difference between two readings of the same term. So no time is
// counted twice, and wall clocks have no influence. A reading of another term than that of the
// entry is ignored: it belongs to a leadership that has ended.
func (p *position) advance(term uint64, now Reading) {
	if p.stopwatch.Term != term {
		p.stopwatch = Reading{Term: term}
	}
	if now.Term == term && now.Elapsed > p.stopwatch.Elapsed {
		p.time = min(p.time+min(now.Elapsed-p.stopwatch.Elapsed, maxTime), maxTime)
		p.stopwatch.Elapsed = now.Elapsed
	}
}

// ElapsedBeforeTerm is the part of Elapsed that earlier leaders have counted, in ms.
func (v *View) ElapsedBeforeTerm() uint64 { return v.time - min(v.time, v.stopwatch.Elapsed) }

// maxTime limits times, so that sums never overflow, whatever an entry contains.
const maxTime = 1 << 60
