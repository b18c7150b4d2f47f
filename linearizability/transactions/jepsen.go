package transactions

import (
	"errors"
	"fmt"
	"io"

	"github.com/kvorum/kvorum/linearizability/internal/format"
)

// ReadEDN reads a history of transactions on lists or registers as Jepsen writes it: maps like
// {:process 0, :type :ok, :f :txn, :value [[:append 5 1] [:r 5 [1 2]]]}. The order of the maps
// determines the order of the events; :time, in nanoseconds, is used only where it agrees with that
// order. Operations of :nemesis are ignored. Errors include the line number.
func ReadEDN(r io.Reader) (History, error) { return readJepsen(r, format.ReadJepsen) }

// ReadJepsenJSON is ReadEDN for the same history in JSON: objects like {"process":0,"type":"ok",
// "f":"txn","value":[["append",5,1]]}, one after another or in one array.
func ReadJepsenJSON(r io.Reader) (History, error) { return readJepsen(r, format.ReadJepsenJSON) }

func readJepsen(r io.Reader, read func(io.Reader, func(format.JepsenEvent) error) error) (History, error) {
	j := &jepsen{pending: map[int]int{}}
	if err := read(r, j.event); err != nil {
		return History{}, err
	}
	if j.history.Model == "" {
		j.history.Model = j.guessModel()
	}
	for i := range j.history.Transactions {
		t := &j.history.Transactions[i]
		for at := range t.Operations {
			t.Operations[at].adapt(j.history.Model)
		}
		if err := t.Validate(j.history.Model); err != nil {
			return History{}, fmt.Errorf("the transaction of process %d at %d ns: %w", t.Client, t.Call, err)
		}
	}
	return j.history, nil
}

type jepsen struct {
	pending map[int]int // process -> transaction that has not ended
	history History
}

func (j *jepsen) event(e format.JepsenEvent) error {
	if e.Nemesis {
		return nil
	}
	if !isTransaction(e) {
		return fmt.Errorf(":f %s is not :txn: only transactions can be checked here",
			format.EDNShort(e.Members.Get(":f")))
	}
	i, busy := j.pending[e.Process]
	if e.Type == ":invoke" {
		if busy {
			return fmt.Errorf("process %d begins a transaction before its last one has ended", e.Process)
		}
		operations, err := j.operations(e.Members.Get(":value"))
		j.pending[e.Process] = len(j.history.Transactions)
		j.history.Transactions = append(j.history.Transactions, Transaction{
			Client:     e.Process,
			Call:       e.Time,
			Return:     NoReturn,
			Outcome:    Unknown,
			Operations: operations,
		})
		return err
	}
	if !busy {
		return fmt.Errorf("process %d ends a transaction that it has not begun", e.Process)
	}
	delete(j.pending, e.Process)
	t := &j.history.Transactions[i]
	switch e.Type {
	case ":fail":
		t.Outcome, t.Return = NotApplied, e.Time
	case ":ok":
		t.Outcome, t.Return = Applied, e.Time
		return j.result(t, e.Members.Get(":value"))
	}
	return nil
}

// isTransaction reports whether the event belongs to a transaction. Besides :f :txn, it accepts :f
// :read and :f :write with a list of operations, because Jepsen's long fork test labels its
// transactions that way.
func isTransaction(e format.JepsenEvent) bool {
	switch e.Members.Get(":f") {
	case nil, format.EDNAtom(":txn"):
		return true
	case format.EDNAtom(":read"), format.EDNAtom(":write"):
		_, isList := e.Members.Get(":value").(format.EDNList)
		return isList || e.Type != ":invoke"
	}
	return false
}

// result replaces the operations of the invocation by those of the completion, which include the
// values that were read. Both must have the same writes.
func (j *jepsen) result(t *Transaction, value any) error {
	done, err := j.operations(value)
	if err != nil {
		return err
	}
	same := len(done) == len(t.Operations)
	for i := 0; same && i < len(done); i++ {
		asked := &t.Operations[i]
		same = asked.Kind == done[i].Kind && asked.Key == done[i].Key &&
			(asked.Kind == Read || asked.Value == done[i].Value)
	}
	if !same {
		return fmt.Errorf("process %d did not begin the transaction that it ends: %s", t.Client, format.EDNShort(value))
	}
	t.Operations = done
	return nil
}

// errMultiRegister refuses the multi-register histories of Knossos. If their operations were
// treated as :r and :w, a correct history could look like a violation.
var errMultiRegister = errors.New(
	":read and :write inside a transaction (multi-register of Knossos) can't be checked: " +
		"such histories leave out the initial values and repeat values; " +
		"use :r and :w if keys start absent and no value " +
		"is written twice")

// operations reads [[:append 5 1] [:r 5 [1 2]]], or the same with :w for registers.
func (j *jepsen) operations(value any) ([]Operation, error) {
	list, ok := value.(format.EDNList)
	if !ok {
		return nil, fmt.Errorf("the :value of a transaction must be a list such as [[:r 5 nil] [:append 5 1]], not %s",
			format.EDNShort(value))
	}
	operations := make([]Operation, len(list))
	for i, v := range list {
		step, ok := v.(format.EDNList)
		if !ok || (len(step) != 3 && (len(step) != 2 || stepName(step[0]) != ":r")) {
			return nil, fmt.Errorf("%s is no operation such as [:r 5 nil], [:w 5 1] or [:append 5 1]",
				format.EDNShort(v))
		}
		o := &operations[i]
		o.Key = format.EDNText(step[1])
		var model Model
		switch stepName(step[0]) {
		case ":r":
			o.Kind = Read
			if len(step) == 3 {
				o.setRead(step[2])
			}
			continue
		case ":append":
			o.Kind, model = Append, Lists
		case ":w":
			o.Kind, model = Write, Registers
		case ":read", ":write":
			return nil, errMultiRegister
		default:
			return nil, fmt.Errorf("%s is none of :r, :w, :append", format.EDNShort(step[0]))
		}
		if j.history.Model != "" && j.history.Model != model {
			return nil, errors.New("the history has both :w and :append: only one of them can be checked")
		}
		j.history.Model = model
		o.Value = format.EDNText(step[2])
	}
	return operations, nil
}

// stepName gives the first element of an operation as a keyword. In JSON it is a string.
func stepName(v any) format.EDNAtom {
	if s, ok := v.(string); ok {
		return format.EDNAtom(":" + s)
	}
	name, _ := v.(format.EDNAtom)
	return name
}

// setRead stores the result of a read both as a value and, if possible, as a list, because the
// model may not be known yet.
func (o *Operation) setRead(value any) {
	list, isList := value.(format.EDNList)
	if o.Absent = value == nil; o.Absent {
		return
	}
	o.Value = format.EDNText(value)
	if isList {
		o.List = make([]string, len(list))
		for i, element := range list {
			o.List[i] = format.EDNText(element)
		}
	}
}

// guessModel gives the model of a history without a write.
func (j *jepsen) guessModel() Model {
	for _, t := range j.history.Transactions {
		for i := range t.Operations {
			if t.Operations[i].List != nil {
				return Lists
			}
		}
	}
	return Registers
}

// adapt clears the fields of a read that the model does not use.
func (o *Operation) adapt(m Model) {
	switch {
	case o.Kind != Read:
	case m == Registers:
		o.List = nil
	case o.List != nil:
		o.Value = ""
	}
}
