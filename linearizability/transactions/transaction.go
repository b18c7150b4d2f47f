package transactions

import (
	"errors"
	"fmt"
	"math"
	"unicode/utf8"

	"github.com/kvorum/kvorum/linearizability/internal/format"
)

// Model says what kind of object a key is, which determines how the checker finds the order of its
// versions.
type Model string

const (
	// Revisions means that a key is a register whose versions have increasing numbers, as in
	// kvorum. A write with an unknown outcome has no revision and is identified by its value, so no
	// other write may store the same value in that key.
	Revisions Model = "revisions"
	// Lists: transactions append to a key and read the whole list. No element is appended twice.
	Lists Model = "lists"
	// Registers: plain registers. No value is written twice to a key.
	Registers Model = "registers"
)

// Outcome is what became of a transaction.
type Outcome string

const (
	Applied    Outcome = "applied"
	NotApplied Outcome = "not-applied" // it never took effect and never will
	Unknown    Outcome = "unknown"     // it may take effect at any time after its call, or never
)

// NoReturn is the Return of a transaction of unknown outcome.
const NoReturn int64 = math.MaxInt64

// Kind is what an operation does.
type Kind string

const (
	Read   Kind = "read"
	Write  Kind = "write"
	Delete Kind = "delete" // writes a version without a value
	Append Kind = "append" // only in the model Lists
)

// Operation is one step of a transaction, on one key.
type Operation struct {
	Kind  Kind
	Key   string
	Value string // written, appended or read
	// Absent: a read found no value. In the model Lists that is the same as an empty list.
	Absent bool
	// List is what a read returned in the model Lists.
	List []string
	// Revision is that of the version written or read, in the model Revisions. It is 0 if the key
	// was absent, and for a write of unknown outcome. A delete may have none.
	Revision uint64
}

// Transaction is a group of operations that one client executed atomically, together with their
// results. It may be read-only.
type Transaction struct {
	Client  int
	Node    string // optional: which node answered
	Call    int64  // nanoseconds, on one clock for all clients
	Return  int64  // nanoseconds; NoReturn if the outcome is unknown
	Outcome Outcome
	// Operations in the order in which they take effect. Reads count only if the transaction was
	// applied.
	Operations []Operation
}

// History is the content of a history file.
type History struct {
	Model        Model
	Transactions []Transaction // in any order
}

func (m Model) validate() error {
	if m != Revisions && m != Lists && m != Registers {
		return fmt.Errorf("model %s is none of %s, %s, %s", format.Quote(string(m)), Revisions, Lists, Registers)
	}
	return nil
}

// Validate returns an error for a transaction that the checker could not judge in this model.
func (t *Transaction) Validate(m Model) error {
	switch {
	case t.Outcome != Applied && t.Outcome != NotApplied && t.Outcome != Unknown:
		return fmt.Errorf("outcome %s is none of %s, %s, %s",
			format.Quote(string(t.Outcome)), Applied, NotApplied, Unknown)
	case t.Client < 0:
		return fmt.Errorf("client %d is negative", t.Client)
	case t.Outcome == Unknown && t.Return != NoReturn:
		return errors.New(
			"a transaction of unknown outcome has no return: it may take effect at any time after its call")
	case t.Outcome != Unknown && t.Return == NoReturn:
		return fmt.Errorf("outcome %s needs return: when the transaction came back, in nanoseconds", t.Outcome)
	case t.Return < t.Call:
		return fmt.Errorf("return %d is before call %d", t.Return, t.Call)
	}
	for i := range t.Operations {
		o := &t.Operations[i]
		if o.Kind == Read && t.Outcome != Applied {
			continue // the checker ignores such a read
		}
		if err := o.validate(m, t.Outcome); err != nil {
			return fmt.Errorf("operation %d, %s of %s: %w",
				i+1, format.Clip(string(o.Kind), format.MaxShown), format.Quote(o.Key), err)
		}
	}
	return nil
}

func (o *Operation) validate(m Model, outcome Outcome) error {
	switch o.Kind {
	case Read, Write, Delete, Append:
	default:
		return fmt.Errorf("op is none of %s, %s, %s, %s", Read, Write, Delete, Append)
	}
	switch {
	case m == Lists && o.Kind != Read && o.Kind != Append:
		return fmt.Errorf("the model %s has only %s and %s", m, Read, Append)
	case m != Lists && o.Kind == Append:
		return fmt.Errorf("only the model %s has %s: begin the file with %s", Lists, Append, exampleHeader(Lists))
	case m == Registers && o.Kind == Delete:
		return fmt.Errorf("the model %s can't check deletes, because nobody could tell who deleted a key", m)
	case m != Lists && o.List != nil:
		return fmt.Errorf("only the model %s has lists", Lists)
	case m == Lists && o.Kind == Read && o.Value != "":
		return fmt.Errorf("a read in the model %s has list and no value", m)
	case o.Absent && (o.Kind != Read || o.Value != ""):
		return errors.New("only a read can find a key absent, and then without a value")
	case o.Kind == Delete && o.Value != "":
		return errors.New("a delete has no value")
	}
	for _, element := range o.List {
		if !utf8.ValidString(element) {
			return errors.New("an element of the list is not in UTF-8")
		}
	}
	return o.validateRevision(m, outcome)
}

func (o *Operation) validateRevision(m Model, outcome Outcome) error {
	switch {
	case m != Revisions:
		if o.Revision != 0 {
			return fmt.Errorf("the model %s has no revisions; for a store with revisions begin the file with %s",
				m, exampleHeader(Revisions))
		}
	case outcome != Applied && o.Revision != 0:
		return fmt.Errorf("a write with the revision %d was applied, but the outcome is %s", o.Revision, outcome)
	case outcome == Applied && o.Kind == Write && o.Revision == 0:
		return fmt.Errorf(
			"a write that was applied needs its revision; for a store without revisions begin the file with %s",
			exampleHeader(Registers))
	case o.Kind == Read && o.Absent != (o.Revision == 0):
		return fmt.Errorf(
			"revision %d contradicts what was read: an absent key has the revision 0, and all others a greater one",
			o.Revision)
	}
	return nil
}
