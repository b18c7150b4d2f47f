package linearizability

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/linearizability/internal/format"
)

// Kind says what an operation does. The names are those of the history format.
type Kind string

const (
	Put    Kind = "put"
	Create Kind = "create"
	Update Kind = "update"
	CAS    Kind = "cas"
	Delete Kind = "delete"
	Get    Kind = "get"
	List   Kind = "list" // reads many keys; each is checked as a Get over the same interval
)

func (k Kind) valid() bool {
	switch k {
	case Put, Create, Update, CAS, Delete, Get, List:
		return true
	}
	return false
}

// reads reports whether operations of this kind only read.
func (k Kind) reads() bool { return k == Get || k == List }

// Outcome says whether an operation took effect, as far as its client knows.
type Outcome string

const (
	Applied    Outcome = "applied"
	NotApplied Outcome = "not-applied" // it did not take effect and never will
	Unknown    Outcome = "unknown"     // it may take effect at any time after its call, or never
)

// Result is the answer of the store. It is empty if there was none, or one that says nothing about
// the key.
type Result string

const (
	OK                 Result = "ok"
	Absent             Result = "absent"              // of a get or delete: there was no such key
	PreconditionFailed Result = "precondition-failed" // of a write with a condition
)

// Input has the arguments of an operation.
type Input struct {
	Value    string
	Revision uint64 // cas and conditional delete: the revision expected
	Expected string // with ByValue: the value expected
	// ByValue says that a cas or conditional delete compares values instead of revisions. It is for
	// the model Register.
	ByValue bool
	// IdempotencyKey identifies a write. Writes to the same key with the same idempotency key are
	// attempts of one write, which is executed at most once.
	IdempotencyKey string
	Consistency    string // get, list: linearizable, bounded or stale; empty means linearizable
}

// RestoreKey is the IdempotencyKey of a key that was restored from a backup. Histories and commit
// logs describe it as a put. A restore may be sent again, but takes effect once.
const RestoreKey = "restore"

// conditional reports whether a cas or delete expects a revision or value.
func (i Input) conditional() bool { return i.Revision != 0 || i.ByValue }

// Output is the reply to an operation.
type Output struct {
	Result Result
	Value  string // of a get
	// Revision is the key's revision after the operation; for PreconditionFailed it is the current
	// revision. It is 0 for an absent key, in the model Register, and if the reply to a delete does
	// not include it.
	Revision uint64
}

// Listing holds the arguments and the result of a list. A listing covers the keys that begin with
// Prefix and are greater than After (unless After is empty). If More is set, it covers only the
// keys up to the last of Items. A key that is covered but not in Items was absent.
type Listing struct {
	Prefix string
	After  string
	Items  []Item // in the order of their keys, each once
	More   bool   // there may be keys after the last item
	// Snapshot says that all keys were read at the same moment. Otherwise each key may have been
	// read at a different moment.
	Snapshot bool
}

// Item is one key of a listing.
type Item struct {
	Key, Value string
	Revision   uint64
}

// covers reports whether the listing says whether key exists.
func (l *Listing) covers(key string) bool {
	if !strings.HasPrefix(key, l.Prefix) || (l.After != "" && key <= l.After) {
		return false
	}
	return !l.More || (len(l.Items) > 0 && key <= l.Items[len(l.Items)-1].Key)
}

// Receipt says where an operation was executed: by a replica of Shard, at Index of its log.
type Receipt struct {
	Shard       uint32 `json:"shard"`
	Epoch       uint64 `json:"epoch,omitempty"`
	Term        uint64 `json:"term,omitempty"`
	Index       uint64 `json:"index,omitempty"`
	Consistency string `json:"consistency,omitempty"`
}

// NoReturn is the return time of an operation of unknown outcome: it may take effect at any time
// after its call.
const NoReturn = math.MaxInt64

// Operation is one line of a history.
type Operation struct {
	Kind    Kind
	Key     string // "" for a list
	Input   Input
	Output  Output
	Listing *Listing // list only
	Outcome Outcome
	Call    int64 // nanoseconds, on one clock for all clients
	Return  int64 // nanoseconds; ignored if Outcome is Unknown
	Client  int
	Node    string   // the node that answered; may be empty
	Receipt *Receipt // may be nil
}

// String gives the operation as text, for example cas("b" at 7) -> ok@9: new value, expected
// revision, result, new revision. Long values are shortened.
func (o *Operation) String() string {
	var asked []string
	if !o.Kind.reads() && o.Kind != Delete {
		asked = append(asked, format.Quote(o.Input.Value))
	}
	switch {
	case o.Input.Revision != 0:
		asked = append(asked, fmt.Sprintf("at %d", o.Input.Revision))
	case o.Input.ByValue:
		asked = append(asked, "if "+format.Quote(o.Input.Expected))
	}
	call := string(o.Kind) + "(" + strings.Join(asked, " ") + ") -> "
	switch {
	case o.Outcome == Unknown:
		return call + "unknown"
	case o.Output.Result == "":
		return call + string(o.Outcome)
	case o.Kind == Get && o.Output.Result == OK && o.Output.Revision == 0:
		return call + format.Quote(o.Output.Value)
	case o.Kind == Get && o.Output.Result == OK:
		return call + fmt.Sprintf("%s@%d", format.Quote(o.Output.Value), o.Output.Revision)
	case o.Kind == List:
		return call + fmt.Sprintf("%d items", len(o.Listing.Items))
	case o.Output.Revision != 0:
		return call + fmt.Sprintf("%s@%d", o.Output.Result, o.Output.Revision)
	}
	return call + string(o.Output.Result)
}

// Weak reports whether the operation is a read that asked for a weaker consistency than
// linearizable. Check ignores such reads.
func (o *Operation) Weak() bool {
	return o.Kind.reads() && o.Input.Consistency != "" && o.Input.Consistency != "linearizable"
}

// knownConsistency reports whether a consistency level exists. Without this check, a read with a
// misspelled level would count as weak, and would be skipped silently.
func knownConsistency(word string) bool {
	switch word {
	case "", "linearizable", "bounded", "stale":
		return true
	}
	return false
}

// Validate returns an error for an operation that is impossible in every model, such as one with a
// result that contradicts its outcome.
func (o *Operation) Validate() error {
	switch {
	case !o.Kind.valid():
		return fmt.Errorf("op %s is none of put, create, update, cas, delete, get, list", format.Quote(string(o.Kind)))
	case o.Outcome != Applied && o.Outcome != NotApplied && o.Outcome != Unknown:
		return fmt.Errorf("outcome %s is none of applied, not-applied, unknown", format.Quote(string(o.Outcome)))
	case o.Client < 0:
		return fmt.Errorf("client %d is negative", o.Client)
	case o.Outcome != Unknown && o.Return < o.Call:
		return fmt.Errorf("return %d is before call %d", o.Return, o.Call)
	case o.Kind == CAS && !o.Input.conditional():
		return errors.New("cas needs input.revision or input.expected; to write only if absent use create")
	case o.Input.ByValue && ((o.Kind != CAS && o.Kind != Delete) || o.Input.Revision != 0):
		return errors.New("input.expected is for cas and delete, and not together with input.revision")
	case !o.Input.ByValue && o.Input.Expected != "":
		return errors.New("an expected value needs ByValue")
	case o.Kind.reads() && o.Input.IdempotencyKey != "":
		return fmt.Errorf("a %s can't have an idempotency key", o.Kind)
	case !knownConsistency(o.Input.Consistency):
		return fmt.Errorf("input.consistency %s is none of linearizable, bounded, stale",
			format.Quote(o.Input.Consistency))
	case (o.Kind == List) != (o.Listing != nil):
		return errors.New("a list, and nothing else, has a listing")
	}
	if o.Kind == List {
		return o.validateListing()
	}
	return o.validateOutput()
}

// validateOutput refuses results that contradict the outcome or that this kind of operation can't
// have.
func (o *Operation) validateOutput() error {
	unconditional := o.Kind == Put || o.Kind == Get || (o.Kind == Delete && !o.Input.conditional())
	switch o.Output.Result {
	case "":
		if o.Outcome == Applied {
			return errors.New("outcome applied needs output.result (ok; of a get that found nothing: absent)")
		}
		if o.Output != (Output{}) {
			return errors.New("output without output.result means nothing")
		}
		return nil
	case OK:
		if o.Outcome != Applied {
			return fmt.Errorf("result ok contradicts outcome %s: it goes with applied", o.Outcome)
		}
		return nil
	case Absent:
		if o.Kind != Get && o.Kind != Delete {
			return fmt.Errorf("a %s can't have the result absent: a write whose condition an absent key does not "+
				"meet is precondition-failed", o.Kind)
		}
	case PreconditionFailed:
		if unconditional {
			return fmt.Errorf("an unconditional %s can't have the result precondition-failed%s", o.Kind, o.ifAbsent())
		}
	default:
		return fmt.Errorf("result %s is none of ok, absent, precondition-failed", format.Quote(string(o.Output.Result)))
	}
	right := NotApplied
	if o.Kind == Get {
		right = Applied
	}
	if o.Outcome != right {
		return fmt.Errorf("result %s of a %s contradicts outcome %s: it goes with %s",
			o.Output.Result, o.Kind, o.Outcome, right)
	}
	return nil
}

// ifAbsent is a hint for the error message: the right result for a key that does not exist.
func (o *Operation) ifAbsent() string {
	if o.Kind == Put {
		return ""
	}
	return ": if it found nothing, the result is absent"
}

func (o *Operation) validateListing() error {
	l := o.Listing
	switch {
	case o.Key != "":
		return errors.New("a list has no key")
	case o.Output != (Output{}) && o.Output != (Output{Result: OK}):
		return errors.New("a list has the result ok or none")
	case (o.Outcome == Applied) != (o.Output.Result == OK):
		return fmt.Errorf("result %q of a list contradicts outcome %s", o.Output.Result, o.Outcome)
	case o.Output.Result == "" && (len(l.Items) > 0 || l.More):
		return errors.New("items without output.result mean nothing")
	}
	for i := range l.Items {
		if key := l.Items[i].Key; !l.covers(key) || (i > 0 && key <= l.Items[i-1].Key) {
			return fmt.Errorf("listed key %s is outside of the listing or out of order", format.Quote(key))
		}
	}
	return nil
}

// registerHint is the part of error messages for histories of stores without revisions.
const registerHint = `; for a store without revisions say --model register, or begin the file with ` +
	`{"format":"kvorum-history","version":1,"model":"register"}`

// validateFor returns an error for an operation that the model does not allow.
func (o *Operation) validateFor(m Model) error {
	if m == Register {
		if o.Input.Revision != 0 {
			return errors.New("the model register compares values: give input.expected, not input.revision")
		}
		return nil
	}
	ok, written := o.Output.Result == OK, !o.Kind.reads() && o.Kind != Delete
	switch {
	case o.Input.ByValue:
		return errors.New("the model kvorum compares revisions: give input.revision, not input.expected" + registerHint)
	case ok && (written || o.Kind == Get) && o.Output.Revision == 0:
		return fmt.Errorf("result ok of a %s needs output.revision in the model kvorum%s", o.Kind, registerHint)
	case o.Kind == List && slices.ContainsFunc(o.Listing.Items, func(i Item) bool { return i.Revision == 0 }):
		return errors.New("listed keys need a revision in the model kvorum" + registerHint)
	}
	return nil
}
