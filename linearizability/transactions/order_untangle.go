package transactions

// The search chooses the order of two versions by placing one of their writers first. A transaction
// that would overwrite a version must wait until all readers of that version are placed. A wrong
// choice therefore ends in a deadlock, in which transactions wait for each other. This file
// resolves such deadlocks.

// guess is a correction by turnRound that is not certain, and that may have to be undone.
type guess struct {
	learned int // number of dependencies that were learned before the guess
	key     *key
	// The guess is that writer comes before later, although later had already been placed.
	writer, later int32
	version       int32 // the version whose readers writer was waiting for
}

// learnedEdge is a dependency that the search has derived. It holds unless one of the guesses is
// wrong.
type learnedEdge struct{ from, to int32 }

// untangle is called when no transaction can be placed next. It finds a wrong choice, takes back
// all turns since that choice, and adds dependencies that prevent it. It returns false if it finds
// no wrong choice.
func (s *schedule) untangle() bool {
	s.fillBefore()
	limit := s.c.ends[s.ended.first()]
	for t := s.called.first(); t >= 0 && s.c.history[t].Call <= limit; t = s.called.after(t) {
		if s.missing[t] > 0 && s.mustFollow(t, t) {
			return s.refuteGuess()
		}
	}
	for t := s.called.first(); t >= 0 && s.c.history[t].Call <= limit; t = s.called.after(t) {
		if s.missing[t] == 0 && s.turnRound(t, true) {
			return true
		}
	}
	for t := s.called.first(); t >= 0 && s.c.history[t].Call <= limit; t = s.called.after(t) {
		if s.missing[t] == 0 && s.turnRound(t, false) {
			return true
		}
	}
	return false
}

// turnRound looks for a version that t cannot overwrite yet because of unplaced readers, and
// reorders t before the writer of that version. If certain is set, it does so only if one of these
// readers must follow t anyway. Otherwise it records the change as a guess.
func (s *schedule) turnRound(t int32, certain bool) bool {
	for _, made := range s.c.wrote[t] {
		k, v := s.c.keys[made.key], s.version(made.key)
		later := s.begins[made.key][v]
		if later == nobody || s.c.history[t].Call > s.c.ends[later] {
			continue
		}
		for _, r := range k.versions[v].readers {
			if r == t || s.used[r] || (certain && !s.mustFollow(r, t)) {
				continue
			}
			if !certain {
				s.guesses = append(s.guesses, guess{len(s.learned), k, t, later, v})
			}
			for s.used[later] {
				s.takeBack()
			}
			s.learn(t, later)
			for _, r := range k.versions[made.version].readers {
				s.learn(r, later)
			}
			return true
		}
	}
	return false
}

// refuteGuess forgets all that was learned since the latest guess, and learns the opposite of it.
func (s *schedule) refuteGuess() bool {
	if len(s.guesses) == 0 {
		return false
	}
	last := s.guesses[len(s.guesses)-1]
	s.guesses = s.guesses[:len(s.guesses)-1]
	for len(s.learned) > last.learned {
		e := s.learned[len(s.learned)-1]
		s.learned = s.learned[:len(s.learned)-1]
		s.after[e.from] = s.after[e.from][:len(s.after[e.from])-1]
		s.before[e.to] = s.before[e.to][:len(s.before[e.to])-1]
		if !s.used[e.from] {
			s.missing[e.to]--
		}
	}
	for s.used[last.writer] {
		s.takeBack()
	}
	s.learn(last.later, last.writer)
	for _, r := range last.key.versions[last.version].readers {
		s.learn(r, last.writer)
	}
	return true
}

// learn adds a dependency. The transaction to must not be placed yet.
func (s *schedule) learn(from, to int32) {
	if from == to {
		return
	}
	s.learned = append(s.learned, learnedEdge{from, to})
	s.after[from] = append(s.after[from], to)
	s.before[to] = append(s.before[to], from)
	if !s.used[from] {
		s.missing[to]++
	}
}

// mustFollow reports whether t must come after other, because of dependencies or real time. If t is
// other, this detects a cycle. Neither transaction may be placed yet.
func (s *schedule) mustFollow(t, other int32) bool {
	found := map[int32]bool{}
	for open := []int32{t}; len(open) > 0; {
		t := open[len(open)-1]
		open = open[:len(open)-1]
		add := func(earlier int32) {
			if !s.used[earlier] && !found[earlier] {
				found[earlier] = true
				open = append(open, earlier)
			}
		}
		for _, earlier := range s.before[t] {
			add(earlier)
		}
		for earlier := s.ended.first(); earlier >= 0 &&
			s.c.ends[earlier] < s.c.history[t].Call; earlier = s.ended.after(earlier) {
			add(earlier)
		}
		if found[other] {
			return true
		}
	}
	return false
}

func (s *schedule) fillBefore() {
	if s.before != nil {
		return
	}
	s.before = make([][]int32, len(s.missing))
	s.begins = make([][]int32, len(s.c.keys))
	for i, k := range s.c.keys {
		s.begins[i] = k.beginsOfRows()
	}
	for _, e := range s.g.edges {
		s.before[e.to] = append(s.before[e.to], e.from)
	}
}

// beginsOfRows returns, for each version, the transaction before which another writer of the key
// must be put in order to precede that version. For a version in k.loose, this is the writer of the
// first version of its row, because nothing can come between the versions of a row. For a version
// in the chain, it is the version's own writer if k.scattered is set, and otherwise nobody.
func (k *key) beginsOfRows() []int32 {
	begins := make([]int32, len(k.versions))
	for v := range begins {
		begins[v] = nobody
		if k.scattered {
			begins[v] = k.versions[v].writer
		}
	}
	for _, row := range k.loose {
		for _, v := range row {
			begins[v] = k.versions[row[0]].writer
		}
	}
	return begins
}
