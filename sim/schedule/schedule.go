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
	"strings"

	"github.com/kvorum/kvorum/internal/testkit/testrun"
)

// Version is the version of the schedule file format.
const Version = 3

// Schedule is everything that a run needs, apart from the compiled programs. The same schedule
// gives the same run. sim/SCHEDULE.md describes all fields.
type Schedule struct {
	Version int `json:"version"` // see Version
	// Seed decides everything that the schedule leaves open, such as delays, the order of
	// goroutines, and which data a crash destroys.
	Seed uint64 `json:"seed"`

	Nodes int `json:"nodes"`
	// Spares is the number of additional nodes that are off at first. The fault new-node switches
	// them on, and they then join the cluster.
	Spares int `json:"spares,omitempty"`
	Shards int `json:"shards"` // each shard has up to Replicas voters, on different nodes
	// Zones lists the --zone of each node, followed by that of each spare node. Nodes beyond the
	// end of the list have no zone.
	Zones []string `json:"zones,omitempty"`
	// NonVoting names the nodes with --non-voting.
	NonVoting []string `json:"non_voting,omitempty"`
	// Quotas lists the --memory-quota of each node, in bytes. Nodes beyond the end of the list have
	// 64 MiB.
	Quotas []int64 `json:"quotas,omitempty"`
	// Router adds a host that runs 'kvorum router'. Clients use it in addition to the nodes.
	Router bool `json:"router,omitempty"`
	// Duration is the time during which clients and faults are active. The recovery phase follows
	// it.
	Duration Duration `json:"duration"`
	Workload Workload `json:"workload"`
	Flags    []string `json:"flags,omitempty"` // flags of kvorum serve
	Stock    bool     `json:"stock,omitempty"` // use Go's normal goroutine order instead of a random one
	// Skew is the largest amount by which a node's wall clock is ahead or behind when the run
	// starts.
	Skew Duration `json:"skew,omitempty"`
	// Drift is the largest fraction by which a node's clocks run fast or slow when the run starts.
	// The largest allowed value is 0.1, which means 10 %.
	Drift float64 `json:"drift,omitempty"`
	// GoroutineSeed, if not 0, is a separate seed for the order of goroutines.
	GoroutineSeed uint64 `json:"goroutine_seed,omitempty"`

	Faults []Fault `json:"faults"`
	// Core makes only a majority of each shard, the healthy majority, recover when the faults end.
	// The other nodes stay broken while the cluster has to prove that it works without them.
	Core bool `json:"core,omitempty"`
	// Shortage adds a modest application and an operator, and the oracles that judge what these two
	// observe.
	Shortage bool `json:"shortage,omitempty"`
	// KnownFailure, if not nil, says how this schedule fails because of a bug that is not fixed
	// yet. The run ends at that failure.
	KnownFailure *KnownFailure `json:"known_failure,omitempty"`
	// Patch is the patch that the programs were built with when this schedule failed, or nil.
	Patch *Patch `json:"patch,omitempty"`
}

// Random returns the run's random number generator for one purpose. Its sequence does not depend on
// how many numbers are used for other purposes.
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

// KnownFailure identifies the failure that a bug causes.
type KnownFailure struct {
	Oracle string `json:"oracle"`
	Text   string `json:"text"` // a part of the failure's description
	// Fixed, if not "", is an oracle that must not fail. The schedule was found for a bug that made
	// this oracle fail, and still shows another bug.
	Fixed string `json:"fixed,omitempty"`
}

// Matches reports whether a failure is the known failure. It returns false if k is nil.
func (k *KnownFailure) Matches(oracle, detail string) bool {
	return k != nil && k.Oracle == oracle && strings.Contains(detail, k.Text)
}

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
	// Bound is the number of additional clients that each use only one node; see workload.Config.
	Bound int `json:"bound,omitempty"`
	Keys  int `json:"keys"` // default 12
	// Rate is the number of operations per second that the clients try to reach together. If it is
	// 0, Pause is used instead.
	Rate float64 `json:"rate,omitempty"`
	// average time between two operations of a client, if Rate is 0
	Pause Duration `json:"pause,omitempty"`
	// Clients begin operations only at multiples of this time; 0: at any time
	Tick       Duration `json:"tick,omitempty"`
	ValueBytes int      `json:"value_bytes"` // size of the largest values
	// Shared makes the clients share one Go client, which auto-batches their calls.
	Shared bool `json:"shared,omitempty"`
	// names from workload.Features
	Features []string `json:"features,omitempty"`
	// FeaturePause is the average time between two operations of each client that a feature adds.
	// The default is 300 ms.
	FeaturePause Duration `json:"feature_pause,omitempty"`
	// all clients stop after this number of operations; 0: no limit
	Operations int `json:"operations,omitempty"`
	// when the clients begin; must be before Duration
	Begin Duration `json:"begin,omitempty"`
}

// Fault is one fault of a schedule. It begins at the time At or, if On is set, when that event
// occurs after At. It lasts for the duration For.
//
// A fault with an event is repeated Again more times, and waits for the event each time. If the
// event has a second part (Then), the Count of that part grows by one with each repetition, so that
// the fault hits later and later steps of the same work.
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

// Event describes the moment at which a fault begins: the Count-th matching event after the fault's
// time At. Events are counted from 1.
type Event struct {
	// a disk access (disk.Kinds), "disk" for any of them, a system call, "log", "wire" or "step"
	Kind string `json:"kind"`
	Node string `json:"node"` // "": any node
	// Match is text that must occur in the file's path, in the log line, or in the description of
	// the Raft message (tap.MessageEvents). For the kind "step" it is the name of the step.
	Match string `json:"match,omitempty"`
	// Shard restricts the event to the node's replica of this shard. If it is nil, any event of the
	// node matches.
	Shard *int `json:"shard,omitempty"`
	Count int  `json:"count"`
	// Hold delays the message of a step, so that the fault happens before it arrives.
	Hold Duration `json:"hold,omitempty"`
	// Then is a second event that must occur on the same node after this one. If it is set, the
	// fault begins at the second event.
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
	if s.Workload.Begin < 0 || (s.Workload.Begin > 0 && s.Workload.Begin >= s.Duration) {
		return nil, fmt.Errorf("schedule: the clients begin at %s, and all is over at %s: let them begin before",
			s.Workload.Begin, s.Duration)
	}
	s.Workload.Clients, s.Workload.Keys = cmp.Or(s.Workload.Clients, defaultClients), cmp.Or(s.Workload.Keys, 12)
	return &s, nil
}

// problemOf turns an error from decoding a schedule into one that names the line. The JSON decoder
// does not report a usable position for every error, so problemOf also decodes the faults one by
// one to find the bad one. If all faults are valid, it searches the text for the name that the
// error quotes.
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

// placeOf returns the offset in raw of the field name or value that err quotes, or 0 if it is not
// found.
func placeOf(raw []byte, err error) int64 {
	if _, rest, found := bytes.Cut([]byte(err.Error()), []byte(`"`)); found {
		if name, _, found := bytes.Cut(rest, []byte(`"`)); found {
			return int64(max(0, bytes.Index(raw, append(append([]byte(`"`), name...), '"'))))
		}
	}
	return 0
}
