package routertest

import (
	"fmt"
	"slices"
	"time"

	"pgregory.net/rapid"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/randomtest"
)

const (
	maxKeys     = 12
	keyPrefix   = "k/"            // of all keys for which the callers compete
	commonKey   = keyPrefix + "a" // is in every scenario, and is often a prefix of other keys
	routerCount = 1

	// A key expires either within shortExpiry, or after longExpiry, which no scenario reaches.
	shortExpiry = 2 * time.Second
	longExpiry  = 24 * time.Hour
)

// scenario is all that is drawn for one cluster. Servers are numbered: first the nodes, then the
// standalone routers.
type scenario struct {
	Settings      settings
	Keys          []string // sorted
	Watchers      []watcherPlan
	Bursts        []burst
	FinalListings []client.ListOptions // are made when no key changes any more
}

// GoString leaves out the calls, because rapid prints a scenario that fails, and a scenario has
// about a thousand calls. The error names the calls that matter.
func (s scenario) GoString() string {
	text := fmt.Sprintf("%+v, keys %q", s.Settings, s.Keys)
	for _, b := range s.Bursts {
		text += fmt.Sprintf("\n%d callers, faults %+v, probe %+v, pause %v", len(b.Callers), b.Faults, b.Probe, b.Pause)
	}
	return text
}

// settings are the flags of all servers. Zero means the default.
type settings struct {
	Nodes, Shards              int
	SlotFunction               string
	MaxValueBytes              int
	IdempotencyBytes           int
	WatchHistoryBytes          int
	RequestTimeout, LeaderWait time.Duration
}

// burst is a period in which all callers and faults start together, so that they meet. The next
// burst begins when they have all ended, and Pause has passed.
type burst struct {
	Callers [][]call
	Faults  []fault // of different kinds
	Probe   *probe  // only in a burst without faults
	Pause   time.Duration
}

type callKind string

const (
	singleCall        callKind = "single"
	concurrentCalls   callKind = "concurrent" // single calls of one client, which form auto-batches
	batchCall         callKind = "batch"
	numberedBatchCall callKind = "numbered batch" // writes of one writer, with consecutive numbers
	transactionCall   callKind = "transaction"
	listCall          callKind = "list"
	countCall         callKind = "count"
	deletePrefixCall  callKind = "delete prefix"
)

// call is one call of the Go client.
type call struct {
	Kind    callKind
	Delay   time.Duration // after the caller's previous call
	Server  int
	Retries bool          // the client makes more than one attempt
	Timeout time.Duration // after which the caller gives up; 0 means that the caller is patient

	Operations []operation // of a transaction, the branch "then"
	Else       []operation
	Compare    []comparison
	Listing    client.ListOptions // a deletion uses only the prefix
	Repetition *repetition
}

// repetition sends a write or a transaction a second time.
type repetition struct {
	ByWriteID bool // otherwise by idempotency key
	Server    int
	Delay     time.Duration // after the start of the first call
}

type operationKind string

const (
	get       operationKind = "get"
	put       operationKind = "put"
	remove    operationKind = "delete"
	increment operationKind = "increment"
	setExpiry operationKind = "expiry"
)

type valueKind string

const (
	numberValue   valueKind = "number"
	textValue     valueKind = "text"
	emptyValue    valueKind = "empty"
	largestValue  valueKind = "largest"
	tooLargeValue valueKind = "too large"
)

// operation is an operation on one key.
type operation struct {
	Kind       operationKind
	Key        int
	Condition  relation // "", isAbsent, isPresent or hasRevision
	ValueKind  valueKind
	Expiry     time.Duration // 0 means that the key does not expire
	IsDeadline bool          // Expiry is sent as expires_at, and not as ttl
	By         int64
	IsBounded  bool

	// These fields are set when the call is made, because they depend on earlier replies.
	value    string
	revision uint64
	deadline time.Time
	min, max int64
}

type relation string

const (
	isAbsent    relation = "absent"
	isPresent   relation = "present"
	hasRevision relation = "revision"
	hasValue    relation = "value"
	isGreater   relation = "greater"
	isLess      relation = "less"
)

// comparison compares a key with what the callers have last seen of that key.
type comparison struct {
	Key      int
	Relation relation
	Offset   int64 // is added to the number that was last seen

	// These fields are set when the call is made.
	value    string
	revision uint64
	number   int64
}

// watcherPlan describes a watch that is interrupted and resumed throughout the scenario.
type watcherPlan struct {
	Options  client.WatchOptions
	Sessions []session // are repeated in a cycle
}

// session is one call of Watch.
type session struct {
	Pause      time.Duration // before the call
	Server     int
	Events     int  // after so many events with an id, the watcher closes the connection
	StartsOver bool // the watcher starts a new watch, instead of resuming its watch
}

// drawer draws the parts of one scenario.
type drawer struct {
	t        *rapid.T
	fraction *rapid.Generator[float64]
	settings settings
	keys     []string

	// Each scenario has its own mix of calls, because some faults show only if the other kinds of
	// calls are rare.
	callKinds            []callKind
	faultKinds           []faultKind
	expiryChance         float64
	deadlineChance       float64 // that an expiry is a deadline
	minExpiry, maxExpiry time.Duration
	transactionKeys      int // how many keys a transaction has at most
	retryChance          float64
	compareChance        float64 // that a transaction has comparisons, and so may execute its branch "else"
	routerChance         float64 // that a call goes to the standalone router, all of whose calls cross the network
}

func (d *drawer) chance(p float64) bool { return d.fraction.Draw(d.t, "chance") < p }
func (d *drawer) below(n int) int       { return int(d.fraction.Draw(d.t, "choice") * float64(n)) }
func (d *drawer) server() int           { return d.below(d.settings.Nodes + routerCount) }

func (d *drawer) size(least, most int) int { return randomtest.Size(least, most).Draw(d.t, "size") }

func (d *drawer) duration(least, most time.Duration) time.Duration {
	return randomtest.Duration(least, most).Draw(d.t, "duration")
}

func oneOf[T any](d *drawer, choices ...T) T { return choices[d.below(len(choices))] }

// several returns count results of draw.
func several[T any](count int, draw func() T) []T {
	list := make([]T, count)
	for i := range list {
		list[i] = draw()
	}
	return list
}

func drawScenario(t *rapid.T) scenario {
	d := &drawer{t: t, fraction: randomtest.Fraction()}
	d.settings = d.drawSettings()
	d.keys = d.drawKeys()
	d.expiryChance, d.maxExpiry = oneOf(d, 0, 0.1, 0.5, 0.9), oneOf(d, 20*time.Millisecond, shortExpiry)
	d.minExpiry, d.transactionKeys, d.retryChance = time.Millisecond, oneOf(d, 3, 6), 0.6
	d.deadlineChance, d.compareChance, d.routerChance = oneOf(d, 0.3, 0.9), oneOf(d, 0.5, 0.9), oneOf(d, 0, 0.6)
	d.callKinds = []callKind{singleCall, transactionCall, transactionCall}
	d.callKinds = append(d.callKinds, several(8, func() callKind {
		return oneOf(d, singleCall, singleCall, concurrentCalls, concurrentCalls, batchCall, batchCall,
			numberedBatchCall, transactionCall, transactionCall, listCall, listCall, listCall, countCall,
			deletePrefixCall)
	})...)
	d.faultKinds = append(several(4, func() faultKind {
		return oneOf(d, split, transfer, snapshot, restart, restart, cut, cut, reset, reset, delay, limitRequests,
			disturbCalls)
	}), split, split)
	return scenario{
		Settings:      d.settings,
		Keys:          d.keys,
		Watchers:      several(2+d.below(2), d.drawWatcher),
		Bursts:        several(4+d.below(8), d.drawBurst),
		FinalListings: several(16, d.drawListing),
	}
}

func (d *drawer) drawSettings() settings {
	s := settings{
		Nodes:          oneOf(d, 3, 3, 4),
		Shards:         oneOf(d, 1, 2, 3, 3, 4, 4),
		SlotFunction:   oneOf(d, "last-byte", "hash"),
		MaxValueBytes:  oneOf(d, d.size(32, 1024), wire.MaxValueBytes, wire.MaxValueBytes),
		RequestTimeout: oneOf(d, d.duration(time.Second, 10*time.Second), 10*time.Second),
		LeaderWait:     oneOf(d, d.duration(100*time.Millisecond, 8*time.Second), 8*time.Second),
	}
	if d.chance(0.15) {
		s.IdempotencyBytes = d.size(512, 8<<10)
	}
	if d.chance(0.5) {
		s.WatchHistoryBytes = smallHistoryBytes
	}
	return s
}

// drawKeys draws keys that are prefixes of each other, and that have few different last bytes. So
// some keys share a slot, which a split can divide.
func (d *drawer) drawKeys() []string {
	lastBytes := several(oneOf(d, 1+d.below(4), 8, 8), func() string {
		return oneOf(d, "a", "b", "c", "/", "0", "\x01", "\xfe", "\xff")
	})
	keys := []string{commonKey}
	for range oneOf(d, 3+d.below(5), maxKeys-1, maxKeys-1) {
		keys = append(keys, keyPrefix+oneOf(d, "", "a", "a/", "a/b", "b", "b/", "b/c/")+oneOf(d, lastBytes...))
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

func (d *drawer) drawBurst() burst {
	switch {
	case d.chance(0.45):
		return d.drawStepBurst()
	case d.chance(0.2):
		return d.drawSplitBurst()
	}
	pace := d.duration(100*time.Microsecond, oneOf(d, 3*time.Millisecond, 300*time.Millisecond))
	calls := d.size(5, 20)
	b := burst{Pause: d.duration(time.Millisecond, 2*time.Second)}
	b.Callers = several(2+d.below(5), func() []call {
		return several(calls, func() call { return d.drawCall(pace) })
	})
	switch {
	case d.chance(0.15):
		b.Probe = d.drawProbe()
	case d.chance(0.85):
		b.Faults = d.drawFaults()
	}
	if len(b.Faults) > 0 && d.chance(0.5) {
		// The other callers may be done or blocked when the fault ends.
		b.Callers[0][0].Delay += b.Faults[0].Duration
	}
	if d.chance(0.006) {
		// Writers are removed after 2 minutes, and idempotency keys and decisions after 10 minutes.
		b.Pause = oneOf(d, 80*time.Second, 80*time.Second, 3*time.Minute, 3*time.Minute, 9*time.Minute, 11*time.Minute)
	}
	return b
}

func (d *drawer) drawCall(pace time.Duration) call {
	c := call{Kind: oneOf(d, d.callKinds...), Server: d.server(), Retries: d.chance(d.retryChance)}
	c.Delay = d.duration(10*time.Microsecond, pace)
	if d.chance(d.routerChance) {
		c.Server = d.settings.Nodes
	}
	if d.chance(0.04) {
		c.Timeout = d.duration(200*time.Microsecond, time.Second)
	}
	switch c.Kind {
	case singleCall:
		c.Operations = []operation{d.drawOperation()}
	case concurrentCalls, batchCall:
		c.Operations = several(d.size(2, 12), d.drawOperation)
	case numberedBatchCall:
		c.Operations = several(d.size(2, 8), d.drawWrite)
	case transactionCall:
		d.drawTransaction(&c)
	case listCall, countCall:
		c.Listing = d.drawListing()
	case deletePrefixCall:
		c.Listing.Prefix = d.drawPrefix()
		c.Retries = false // a lost attempt could delete keys after the call has succeeded
	}
	isWrite := c.Kind == transactionCall || (c.Kind == singleCall && c.Operations[0].Kind != get)
	if isWrite && d.chance(0.2) {
		c.Repetition = &repetition{
			ByWriteID: d.chance(0.5),
			Server:    d.server(),
			Delay:     d.duration(10*time.Microsecond, 10*pace),
		}
	}
	return c
}

func (d *drawer) drawOperation() operation {
	o := operation{Key: d.below(len(d.keys))}
	o.Kind = oneOf(d, get, get, get, put, put, put, remove, increment, increment, setExpiry)
	switch o.Kind {
	case get:
		return o
	case remove, setExpiry:
		o.Condition = oneOf(d, "", "", isPresent, hasRevision)
	case put:
		o.Condition = oneOf(d, "", "", "", isAbsent, isPresent, hasRevision)
		o.ValueKind = numberValue
		if d.chance(0.1) {
			o.ValueKind = oneOf(d, textValue, emptyValue)
			if d.settings.MaxValueBytes < wire.MaxValueBytes {
				o.ValueKind = oneOf(d, textValue, emptyValue, largestValue, tooLargeValue)
			}
		}
	case increment:
		o.Condition = oneOf(d, "", "", "", "", isAbsent, isPresent, hasRevision)
		o.By, o.IsBounded = oneOf[int64](d, -2, -1, 1, 2, 3), d.chance(0.2)
	}
	if o.Kind != remove && d.chance(d.expiryChance) {
		o.Expiry, o.IsDeadline = longExpiry, d.chance(d.deadlineChance)
		if d.chance(0.8) {
			o.Expiry = d.duration(d.minExpiry, d.maxExpiry).Truncate(time.Millisecond)
		}
	}
	return o
}

func (d *drawer) drawWrite() operation {
	o := d.drawOperation()
	if o.Kind == get {
		o.Kind, o.ValueKind = put, numberValue
	}
	return o
}

// drawTransaction draws a transaction whose comparisons and branches share a few keys, so that two
// transactions often hold their locks side by side.
func (d *drawer) drawTransaction(c *call) {
	keys := several(oneOf(d, 1+d.below(d.transactionKeys), d.transactionKeys), func() int {
		return d.below(len(d.keys))
	})
	onlyReads := d.chance(0.2)
	branch := func(keys []int) (list []operation) {
		for _, key := range keys {
			o := d.drawOperation()
			o.Key, o.Condition = key, ""
			if onlyReads {
				o = operation{Kind: get, Key: key}
			}
			if !slices.ContainsFunc(list, func(other operation) bool { return other.Key == key }) {
				list = append(list, o)
			}
		}
		return list
	}
	if !d.chance(d.compareChance) {
		c.Operations = branch(keys)
		return
	}
	c.Operations = branch(keys[:oneOf(d, len(keys), 1+d.below(len(keys)))])
	c.Else = branch(keys[oneOf(d, 0, 0, d.below(len(keys)+1)):])
	c.Compare = several(1+d.below(2), func() comparison {
		return comparison{
			Key:      oneOf(d, keys...),
			Relation: oneOf(d, isAbsent, isPresent, hasRevision, hasValue, isGreater, isLess),
			Offset:   oneOf[int64](d, -1, 0, 1),
		}
	})
}

func (d *drawer) drawPrefix() string {
	key := oneOf(d, d.keys...)
	return oneOf(d, keyPrefix, key[:len(keyPrefix)+d.below(len(key)-len(keyPrefix)+1)])
}

func (d *drawer) drawListing() client.ListOptions {
	bound := func() string { return oneOf(d, "", "", "", oneOf(d, d.keys...), d.drawPrefix()) }
	o := client.ListOptions{
		Prefix:    d.drawPrefix(),
		Start:     bound(),
		End:       bound(),
		Reverse:   d.chance(0.4),
		KeysOnly:  d.chance(0.2),
		Delimiter: oneOf(d, "", "", "", "/", "/", "a", "b", "b/"),
		Limit:     oneOf(d, 0, 0, 1+d.below(4)),
		Snapshot:  d.chance(0.5),
	}
	if d.chance(0.4) { // otherwise few listings would have several pages
		o.Prefix, o.Start, o.End, o.Limit = keyPrefix, "", "", 0
	}
	if o.End != "" && o.Start > o.End {
		o.Start, o.End = o.End, o.Start
	}
	if !o.Snapshot {
		o.PageSize = d.below(4)
	}
	return o
}

func (d *drawer) drawWatcher() watcherPlan {
	plan := watcherPlan{Options: client.WatchOptions{FromNow: d.chance(0.3), Previous: d.chance(0.5)}}
	if d.chance(0.3) {
		plan.Options.Key = oneOf(d, oneOf(d, d.keys...), commonKey)
	} else {
		plan.Options.Prefix = d.drawPrefix()
	}
	plan.Sessions = several(8, func() session {
		return session{
			Pause:      d.duration(100*time.Microsecond, 3*time.Second),
			Server:     d.server(),
			Events:     d.size(1, 60),
			StartsOver: d.chance(0.3),
		}
	})
	return plan
}
