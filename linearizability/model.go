package linearizability

import (
	"fmt"

	"github.com/kvorum/kvorum/linearizability/internal/format"
)

// state is the state of one key at one point of a linearization. The revision of a write without a
// reply is not known, so a state stands for a set of possible revisions: just least if exact is
// set, and otherwise least and all higher revisions. This keeps the model deterministic, which
// porcupine requires. A reply with a revision narrows the set, and a further write raises least.
type state struct {
	present bool
	value   string
	least   uint64
	exact   bool
}

// canBe reports whether the key can be at this revision.
func (s state) canBe(revision uint64) bool {
	return revision == s.least || (!s.exact && revision > s.least)
}

// after returns the state after a write with revision r. r is 0 if the reply had no revision. The
// boolean reports whether the write can have had that revision.
func (s state) after(present bool, value string, r uint64) (bool, state) {
	if r == 0 {
		return true, state{present: present, value: value, least: s.least + 1}
	}
	return r > s.least, state{present: present, value: value, least: r, exact: true}
}

// stepRevisions implements the model Kvorum, a register with revisions. It reports whether the
// operation, with the reply that it got, can take effect in state s, and returns the resulting
// state.
func stepRevisions(s state, o *Operation) (bool, state) {
	if o.Outcome == Unknown {
		return true, s.stepUnknown(o)
	}
	switch o.Output.Result {
	case OK:
		return s.stepOK(o)
	case Absent: // get, delete
		return !s.present, s
	default:
		return s.stepRefused(o)
	}
}

func (s state) stepOK(o *Operation) (bool, state) {
	in, out := o.Input, o.Output
	switch o.Kind {
	case Get:
		read := state{present: true, value: s.value, least: out.Revision, exact: true}
		return s.present && s.value == out.Value && s.canBe(out.Revision), read
	case Create:
		if s.present {
			return false, s
		}
	case Update:
		if !s.present {
			return false, s
		}
	case CAS, Delete:
		if o.Kind == Delete && !s.present {
			return false, s
		}
		if in.Revision != 0 {
			if !s.present || !s.canBe(in.Revision) {
				return false, s
			}
			s.least, s.exact = in.Revision, true
		}
	}
	return s.after(o.Kind != Delete, written(o), out.Revision)
}

func written(o *Operation) string {
	if o.Kind == Delete {
		return ""
	}
	return o.Input.Value
}

// stepRefused handles precondition-failed. Its reply has the current revision, 0 for an absent key.
func (s state) stepRefused(o *Operation) (bool, state) {
	current := o.Output.Revision
	if current == 0 {
		return !s.present && o.Kind != Create, s // an absent key refuses all writes but a create
	}
	if !s.present || !s.canBe(current) || o.Kind == Update || current == o.Input.Revision {
		return false, s
	}
	s.least, s.exact = current, true
	return true, s
}

// stepUnknown applies a write with an unknown outcome if its condition holds. The case that the
// write never took effect needs no separate state: the search can put the write at the end of the
// linearization, where nothing observes it.
func (s state) stepUnknown(o *Operation) state {
	in := o.Input
	switch {
	case o.Kind == Create && s.present, o.Kind == Update && !s.present, o.Kind == Delete && !s.present:
		return s
	case in.Revision != 0 && (o.Kind == CAS || o.Kind == Delete):
		if !s.present || !s.canBe(in.Revision) {
			return s
		}
		s.least, s.exact = in.Revision, true
	}
	_, next := s.after(o.Kind != Delete, written(o), 0)
	return next
}

func (s state) String() string {
	bound := "≥"
	if s.exact {
		bound = ""
	}
	if !s.present {
		return fmt.Sprintf("absent@%s%d", bound, s.least)
	}
	return fmt.Sprintf("%s@%s%d", format.Quote(s.value), bound, s.least)
}

// stepRegister implements the model Register, which has no revisions. A delete of an absent key may
// have the result OK, because that is how Jepsen's write of nil is represented.
func stepRegister(s state, o *Operation) (bool, state) {
	allowed := s.allows(o)
	next := state{present: o.Kind != Delete, value: written(o)}
	switch {
	case o.Outcome == Unknown:
		if !allowed {
			return true, s
		}
		return true, next
	case o.Kind == Get && o.Output.Result == OK:
		return s.present && s.value == o.Output.Value, s
	case o.Kind == Get, o.Kind == Delete && o.Output.Result == Absent:
		return !s.present, s
	case o.Output.Result == OK:
		return allowed, next
	}
	return !allowed, s
}

// allows reports whether the condition of a write holds.
func (s state) allows(o *Operation) bool {
	switch {
	case o.Kind == Create:
		return !s.present
	case o.Kind == Update:
		return s.present
	case o.Input.ByValue:
		return s.present && s.value == o.Input.Expected
	}
	return true
}

// step lets o take effect in s. It reports whether that is possible with the reply that o got, and
// the state afterwards.
func (m Model) step(s state, o *Operation) (bool, state) {
	if m == Register {
		return stepRegister(s, o)
	}
	return stepRevisions(s, o)
}
