package schedule

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"reflect"
	"slices"

	"github.com/kvorum/kvorum/internal/testkit/testrun"
)

// Version of the format.
const Version = 3

// Schedule is everything that a run needs, apart from the programs. The same schedule gives the
// same run. sim/SCHEDULE.md describes all fields.
type Schedule struct {
	Version int `json:"version"` // see Version
	// decides everything that the schedule does not say: delays, order of goroutines, what a crash
	// destroys
	Seed uint64 `json:"seed"`

	Nodes int `json:"nodes"`
	// Spares are further nodes. A fault switches them on, and they join the cluster.
	Spares int `json:"spares,omitempty"`
	Shards int `json:"shards"` // with up to Replicas voters each, on different nodes
	// Zones has the --zone of each node and spare node, in their order. Further nodes have none.
	Zones []string `json:"zones,omitempty"`
	// NonVoting names the nodes with --non-voting.
	NonVoting []string `json:"non_voting,omitempty"`
	// Quotas are --memory-quota of the first nodes, in bytes. The others have 64 MiB.
	Quotas []int64 `json:"quotas,omitempty"`
	// Router: a further host runs 'kvorum router', and clients use it too.
	Router bool `json:"router,omitempty"`
	// time with clients and faults; the recovery comes later
	Duration Duration `json:"duration"`
	Workload Workload `json:"workload"`
	Flags    []string `json:"flags,omitempty"` // flags of kvorum serve
	Stock    bool     `json:"stock,omitempty"` // goroutines run in the order of Go's runtime
	// Skew is the maximum error of a node's wall clock from the start, in both directions.
	Skew Duration `json:"skew,omitempty"`
	// Drift is the maximum error of the speed of a node's clocks from the start; 0.1 is 10 %, the
	// largest allowed value.
	Drift float64 `json:"drift,omitempty"`
	// GoroutineSeed, if not 0, is a separate seed for the order of goroutines.
	GoroutineSeed uint64 `json:"goroutine_seed,omitempty"`

	Faults []Fault `json:"faults"`
	// Core: at the end, only a majority of each shard recovers.
	Core bool `json:"core,omitempty"`
	// Patch that the program was built with when this schedule failed; nil: none.
	Patch *Patch `json:"patch,omitempty"`
}

// Random returns the random numbers of a run for one purpose. They do not depend on how many
// numbers are used for other purposes.
func (s *Schedule) Random(purpose string, number int) *rand.Rand {
	return rand.New(rand.NewChaCha8(sha256.Sum256(fmt.Appendf(nil, "%d/%s/%d", s.Seed, purpose, number))))
}

// Quota is --memory-quota of the node with this name, in bytes.
func (s *Schedule) Quota(node string) int64 {
	for i, quota := range s.Quotas {
		if NodeName(i) == node {
			return quota
		}
	}
	return 64 << 20
}

// IsSecured reports whether all connections use TLS, and clients need a token.
func (s *Schedule) IsSecured() bool { return slices.Contains(s.Flags, "--secret-file="+SecretFile) }

// Patch identifies the patch that a program was built with.
type Patch struct {
	Path   string `json:"path"`   // as the user gave it
	SHA256 string `json:"sha256"` // hash of its text in hexadecimal
}

// defaultClients is the default of Workload.Clients.
const defaultClients = 8

// Workload describes the clients.
type Workload struct {
	Clients int `json:"clients"` // default 8
	// number of further clients that use only one node each; see workload.Config
	Bound int `json:"bound,omitempty"`
	Keys  int `json:"keys"` // default 12
	// operations a second that Clients try to reach together; 0: Pause is used
	Rate float64 `json:"rate,omitempty"`
	// average time between two operations of a client, if Rate is 0
	Pause Duration `json:"pause,omitempty"`
	// Clients begin operations only at multiples of this time; 0: at any time
	Tick       Duration `json:"tick,omitempty"`
	ValueBytes int      `json:"value_bytes"` // size of the largest values
	// Clients use one Go client, which auto-batches their calls
	Shared bool `json:"shared,omitempty"`
	// names from workload.Features
	Features []string `json:"features,omitempty"`
	// average time between two operations of each program of the features; default 300 ms
	FeaturePause Duration `json:"feature_pause,omitempty"`
	// all clients stop after this number of operations; 0: no limit
	Operations int `json:"operations,omitempty"`
	// when the clients begin; must be before Duration
	Begin Duration `json:"begin,omitempty"`
}

// Fault is one fault. It begins at the time At, or, with On, at an event after At, and lasts for
// For. With Again it then waits for the event again, as many times. If the event has a second part
// (Then), its Count is one higher each time, so that the fault occurs at later and later steps of
// the same work.
type Fault struct {
	ID    string   `json:"id"` // kind of fault; kvsim faults lists them
	At    Duration `json:"at"`
	On    *Event   `json:"on,omitempty"`
	Again int      `json:"again,omitempty"`
	For   Duration `json:"for,omitempty"`
	// affected nodes, such as n1, leader:0, follower:0, shard:0 or all
	Nodes []string `json:"nodes,omitempty"`
	// a number; its meaning depends on the kind of fault
	Amount float64 `json:"amount,omitempty"`
	Bytes  int64   `json:"bytes,omitempty"`
	Mode   string  `json:"mode,omitempty"` // variant of the fault
}

// Event is the moment at which a fault begins: event number Count of this kind, from 1, after the
// time At of the fault.
type Event struct {
	// a disk access (disk.Kinds), "disk" for any of them, a system call, "log", "wire" or "step"
	Kind string `json:"kind"`
	Node string `json:"node"` // "": any node
	// text in the path, in the log line, or in the description of a Raft message
	// (tap.MessageEvents); the name of a step
	Match string `json:"match,omitempty"`
	// Shard whose replica the event must be about; nil: any event of the node
	Shard *int `json:"shard,omitempty"`
	Count int  `json:"count"`
	// Hold delays the message of a step, so that the fault happens before it arrives.
	Hold Duration `json:"hold,omitempty"`
	// Then is a second event on the same node after the first. The fault begins at the second one.
	Then *Event `json:"then,omitempty"`
}

// Duration is written as in Go, such as 1.5s.
type Duration = testrun.Duration

// Write writes s as JSON, with one line for each fault.
func (s *Schedule) Write(w io.Writer) error {
	short := *s
	short.Faults = nil
	head, err := json.Marshal(struct {
		*Schedule
		Faults *struct{} `json:"faults,omitempty"` // hides the field
	}{Schedule: &short})
	if err != nil {
		return fmt.Errorf("write the schedule: %w", err)
	}
	text := append(head[:len(head)-1], `,"faults":[`...)
	for i, f := range s.Faults {
		b, err := json.Marshal(f)
		if err != nil {
			return fmt.Errorf("write the schedule: %w", err)
		}
		if i > 0 {
			text = append(text, ',')
		}
		text = append(append(text, "\n  "...), b...)
	}
	if _, err := w.Write(append(text, "\n]}\n"...)); err != nil {
		return fmt.Errorf("write the schedule: %w", err)
	}
	return nil
}

// Read reads what Write wrote. Unknown fields are errors, because a misspelt field would have no
// effect.
func Read(r io.Reader) (*Schedule, error) {
	text, err := io.ReadAll(r)
	if err != nil {
		return nil, fmt.Errorf("schedule: %w", err)
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	var s Schedule
	if err := d.Decode(&s); err != nil {
		return nil, problemOf(text, err)
	}
	if _, err := d.Token(); err != io.EOF {
		return nil, errors.New("schedule: there is something behind its end")
	}
	if s.Version != Version {
		return nil, fmt.Errorf("schedule: version %d, this program reads version %d", s.Version, Version)
	}
	if s.Workload.Begin < 0 || s.Workload.Begin > 0 && s.Workload.Begin >= s.Duration {
		return nil, fmt.Errorf("schedule: the clients begin at %s, and all is over at %s: let them begin before", s.Workload.Begin, s.Duration)
	}
	s.Workload.Clients, s.Workload.Keys = cmp.Or(s.Workload.Clients, defaultClients), cmp.Or(s.Workload.Keys, 12)
	return &s, nil
}

// problemOf returns the reason and the line of an error in a schedule. The JSON decoder knows the
// position only for invalid JSON. For other errors, this function tries all faults one by one, and
// in the rest of the text it looks for the name of the unknown field.
func problemOf(text []byte, err error) error {
	offset := int64(len(text))
	if bad := (*json.SyntaxError)(nil); errors.As(err, &bad) {
		offset = bad.Offset
	} else if at, why := problemOfFault(text); why != nil {
		offset, err = at, why
	} else if bad := (*json.UnmarshalTypeError)(nil); errors.As(err, &bad) {
		offset = bad.Offset
	} else if at := placeOf(text, err); at > 0 {
		offset = at
	}
	if bad := (*json.UnmarshalTypeError)(nil); errors.As(err, &bad) && bad.Type == reflect.TypeFor[Duration]() {
		err = fmt.Errorf("%s is a %s: a duration is text with a unit, such as \"7s\"", bad.Field, bad.Value)
	}
	return fmt.Errorf("schedule: line %d: %w", 1+bytes.Count(text[:min(offset, int64(len(text)))], []byte("\n")), err)
}

// problemOfFault looks for the first fault that cannot be read. It returns nil if there is none.
func problemOfFault(text []byte) (offset int64, why error) {
	var whole struct{ Faults []json.RawMessage }
	if json.Unmarshal(text, &whole) != nil {
		return 0, nil
	}
	for _, raw := range whole.Faults {
		offset += int64(bytes.Index(text[offset:], raw)) // its position in the text
		d := json.NewDecoder(bytes.NewReader(raw))
		d.DisallowUnknownFields()
		var f Fault
		err := d.Decode(&f)
		if bad := (*json.UnmarshalTypeError)(nil); errors.As(err, &bad) {
			return offset + bad.Offset, err
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return offset + placeOf(raw, err), err
		}
		offset += int64(len(raw))
	}
	return 0, nil
}

// placeOf finds the unknown field or the value that an error message quotes.
func placeOf(raw []byte, err error) int64 {
	if _, rest, found := bytes.Cut([]byte(err.Error()), []byte(`"`)); found {
		if name, _, found := bytes.Cut(rest, []byte(`"`)); found {
			return int64(max(0, bytes.Index(raw, append(append([]byte(`"`), name...), '"'))))
		}
	}
	return 0
}
