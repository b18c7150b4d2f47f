package random

import (
	"maps"
	"slices"
	"time"

	"pgregory.net/rapid"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/randomtest"
)

// keyPrefix begins the keys for which the calls compete. Locks, leases and queues have other keys.
const keyPrefix = "k:"

// allKeys are in both shards, and some of them must be escaped in a URL or in JSON.
var allKeys = []string{"k:a0", "k:b\xf1", "k:a1", "k:b\xf0", "k:a/ %2", "k:b\"3", "k:a+\xf2", "k:b?4"}

var prefixes = []string{keyPrefix, "k:a", "k:b"}

// scenario is one run of the test. The faults end during the phase Faulty or with it. The phase
// Calm follows, in which the same clients must work without an error.
type scenario struct {
	Endpoints    int
	Clients      []clientSettings
	Faults       faultPlan
	Watchers     []watchPlan
	Faulty, Calm phase
}

type clientSettings struct {
	Timeout, AttemptTimeout         time.Duration
	Retry                           client.RetryPolicy
	DirectRouting, DisableAutoBatch bool
	MaxConnections                  int           // 0: the default
	CloseAt                         time.Duration // 0: at the end of the scenario
}

// phase is what the applications do. Its times count from the beginning of the phase.
type phase struct {
	Bursts     []burst
	Contenders []contenderPlan
	Leases     []leasePlan
}

// burst is a group of calls that begin within microseconds, so that the client may combine them.
type burst struct {
	At     time.Duration
	Client int
	Calls  []callPlan
}

type callKind string

const (
	singleCall       callKind = "single"
	batchCall        callKind = "batch"
	transactionCall  callKind = "transaction"
	listCall         callKind = "list"
	deletePrefixCall callKind = "delete-prefix"
)

type callPlan struct {
	Kind             callKind
	Operations, Else []operationPlan
	If               []operationPlan    // only Key and Condition are used
	List             client.ListOptions // its Prefix is also that of a delete by prefix
	Patience         time.Duration      // when the context ends; 0: never
	Cancels          bool               // the context has no deadline, and is cancelled instead
	IdempotencyKey   bool
	Repeats          bool    // the caller repeats the write after an unknown outcome
	Faults           []fault // for the first requests of the call, instead of the faults of the faultPlan
}

type operationPlan struct {
	Op, Key    string
	Condition  string // "", absent, present or revision
	Lifetime   time.Duration
	AsDeadline bool // Lifetime is given as a deadline instead of a TTL
	Padding    int  // without padding, a value is a number that can be incremented
	Bound      string
}

type watchPlan struct {
	At          time.Duration
	Client      int
	Options     client.WatchOptions
	Pause       time.Duration // how long the caller needs for each event
	ResumeEvery int           // the caller leaves its loop after so many events, and resumes; 0: never
	StartsAnew  bool          // the caller starts a new watch instead of resuming
}

type contenderKind string

const (
	acquires  contenderKind = "Acquire"
	tries     contenderKind = "TryAcquire"
	campaigns contenderKind = "Campaign"
	takesJob  contenderKind = "Take"
)

// contenderPlan describes an application that takes a lock, a leadership or a job.
type contenderPlan struct {
	Kind          contenderKind
	At            time.Duration
	Client        int
	TTL, Hold     time.Duration
	Patience      time.Duration
	AddAfter      time.Duration // when a worker adds a job of its own
	ReturnsTheJob bool
	ContendsAgain bool        // at once after its release
	Disturbance   disturbance // begins when the contender has the lock
}

type leasePlan struct {
	At             time.Duration
	Client         int
	TTL            time.Duration
	Keys, Renewals int
	RivalBefore    int // the renewal before which another client writes a key of the lease
	Ends           bool
	Disturbance    disturbance // begins when the lease has its keys
}

// disturbance is a fault for all requests of one client. It is timed to hit a holder of a lock or a
// lease, which other faults seldom do for long enough. The zero value is no disturbance.
type disturbance struct {
	After, Lasts time.Duration
	Fault        fault
	SlowBefore   time.Duration // the delay of replies until the fault begins
	OnlyBatches  bool
}

// faultPlan says what the front end does until the time End.
type faultPlan struct {
	End      time.Duration
	Requests []fault // for the requests in order of arrival; the list is used again and again
	Retries  []fault // like Requests, for writes whose id has arrived before
	Dials    []dialFault
	Outages  []outage

	OnlyOneEndpointHangs bool
}

// outage replaces the faults of one endpoint, or of all endpoints, for some time.
type outage struct {
	Endpoint    int // negative for all
	From, Until time.Duration
	Request     fault
	Dial        dialFault
}

type dialFault struct {
	Delay   time.Duration
	Refused bool
}

// requestFate is what happens to a request. The zero value means that it is executed.
type requestFate string

const (
	refuseRequest requestFate = "refuse"
	refuseLines   requestFate = "refuse some lines"
	loseRequest   requestFate = "lose"
	executeLater  requestFate = "fail at once and execute later"
)

// replyFate is what happens to a reply. The zero value means that it is delivered.
type replyFate string

const (
	loseReply    replyFate = "lose"
	replaceReply replyFate = "replace by the error of a proxy"
	cutReply     replyFate = "cut"
	stallReply   replyFate = "stall"
	// endReply ends a stream early but properly, so that HTTP reports no error.
	endReply replyFate = "end early"
	// cutAfterLine cuts a stream after one or more whole lines, and any other reply like cutReply.
	cutAfterLine replyFate = "cut after a line"
)

// fault is what happens to one request and its reply. The zero value is no fault.
type fault struct {
	Request      requestFate
	RequestDelay time.Duration
	Code         wire.Code // of a refusal
	RetryAfter   int       // in seconds, if the code is overloaded
	Lines        int       // a bit mask of the refused lines of a batch
	Reply        replyFate
	ReplyDelay   time.Duration
	ProxyStatus  int
	Position     float64 // the part of the reply that comes before a cut or stall
}

// refusals are the temporary codes, and the codes that make the client send a write differently.
var refusals = append(
	slices.DeleteFunc(slices.Sorted(maps.Keys(wire.Codes)), func(code wire.Code) bool { return !code.IsTemporary() }),
	wire.CodeTooManyWriters, wire.CodeTooManyWriters, wire.CodeOverloaded, wire.CodeNoLeader,
	wire.CodeWriteIDPassed, wire.CodeWriteIDPassed, wire.CodeSendAlone, wire.CodeSendAlone,
)

// drawer draws the parts of a scenario.
type drawer struct {
	t                  *rapid.T
	endpoints, clients int
	keys               []string
}

var fractions = randomtest.Fraction()

func (d drawer) fraction() float64     { return fractions.Draw(d.t, "fraction") }
func (d drawer) chance(p float64) bool { return d.fraction() < p }
func (d drawer) below(n int) int       { return int(d.fraction() * float64(n)) }

func (d drawer) size(least, most int) int { return randomtest.Size(least, most).Draw(d.t, "size") }

func (d drawer) duration(least, most time.Duration) time.Duration {
	return randomtest.Duration(least, most).Draw(d.t, "duration")
}

// sometimes draws a duration with the probability p, and otherwise returns 0.
func (d drawer) sometimes(p float64, least, most time.Duration) time.Duration {
	if !d.chance(p) {
		return 0
	}
	return d.duration(least, most)
}

func (d drawer) within(span time.Duration) time.Duration {
	return time.Duration(d.fraction() * float64(span))
}

func oneOf[T any](d drawer, choices ...T) T { return choices[d.below(len(choices))] }

func several[T any](count int, draw func() T) []T {
	list := make([]T, count)
	for i := range list {
		list[i] = draw()
	}
	return list
}

func drawScenario(t *rapid.T) scenario {
	d := drawer{t: t}
	d.endpoints, d.clients, d.keys = 1+d.below(3), 1+d.below(3), allKeys[:2+d.below(len(allKeys)-1)]
	span := d.duration(100*time.Millisecond, 30*time.Second)
	s := scenario{
		Endpoints: d.endpoints,
		Clients:   several(d.clients, func() clientSettings { return d.clientSettings(span) }),
		Faults:    d.faultPlan(span),
		Watchers:  several(d.below(4), func() watchPlan { return d.watchPlan(span) }),
		Faulty:    d.phase(span, 5+d.below(50)),
		Calm:      d.phase(d.duration(100*time.Millisecond, 3*time.Second), 1+d.below(3)),
	}
	switch kind := d.fraction(); {
	case kind < 0.1:
		d.addLongOutage(&s, span)
	case kind < 0.25 && s.Endpoints > 1:
		s.Faults = d.hangingEndpoint(span)
		s.Clients[0] = clientSettings{Timeout: time.Minute, AttemptTimeout: 15 * time.Second, Retry: s.Clients[0].Retry}
		s.Clients[0].Retry.MaxAttempts = 0
	}
	return s
}

// addLongOutage makes the clients lose replies for longer than the node remembers a write.
func (d drawer) addLongOutage(s *scenario, span time.Duration) {
	o := outage{Endpoint: -1, From: d.within(span / 2), Request: fault{Reply: loseReply}}
	o.Until = o.From + d.duration(time.Minute, 4*time.Minute)
	s.Faults.Outages, s.Faults.End = append(s.Faults.Outages, o), max(s.Faults.End, o.Until)
	// Few calls and long waits keep the number of requests small.
	s.Faulty.Bursts = s.Faulty.Bursts[:5]
	for i := range s.Clients {
		s.Clients[i].Timeout, s.Clients[i].Retry.Max = 5*time.Minute, d.duration(10*time.Second, time.Minute)
	}
}

func (d drawer) hangingEndpoint(span time.Duration) faultPlan {
	hang := fault{Request: oneOf(d, "", loseRequest), ReplyDelay: time.Minute}
	o := outage{From: d.within(span / 2), Until: time.Minute, Request: hang}
	o.Dial.Delay = oneOf(d, 0, time.Minute)
	return faultPlan{
		End:                  o.Until,
		Requests:             []fault{{}},
		Retries:              []fault{{}},
		Dials:                []dialFault{{}},
		Outages:              []outage{o},
		OnlyOneEndpointHangs: true,
	}
}

func (d drawer) clientSettings(span time.Duration) clientSettings {
	s := clientSettings{
		Timeout:        d.duration(time.Second, 5*time.Minute),
		AttemptTimeout: d.duration(300*time.Millisecond, 30*time.Second),
		Retry: client.RetryPolicy{
			MaxAttempts: oneOf(d, 0, 0, 0, 0, 1, 2, 3, 6),
			Base:        d.duration(5*time.Millisecond, time.Second),
			Max:         d.duration(time.Second, time.Minute),
		},
		DirectRouting:    d.chance(0.3),
		DisableAutoBatch: d.chance(0.2),
	}
	// The wait for a connection counts as time in the network, for which write ids allow 20 s.
	if s.AttemptTimeout < 5*time.Second {
		s.MaxConnections = oneOf(d, 0, 0, 1, 3)
	}
	if d.chance(0.2) {
		s.CloseAt = 1 + d.within(2*span)
	}
	return s
}

func (d drawer) phase(span time.Duration, bursts int) phase {
	kinds := oneOf(d, []contenderKind{acquires, acquires, acquires, tries},
		[]contenderKind{campaigns}, []contenderKind{takesJob})
	return phase{
		Bursts: several(bursts, func() burst {
			return burst{At: d.within(span), Client: d.below(d.clients), Calls: several(d.size(1, 24), d.callPlan)}
		}),
		Contenders: several(d.below(6), func() contenderPlan { return d.contenderPlan(span, oneOf(d, kinds...)) }),
		Leases:     several(d.below(3), func() leasePlan { return d.leasePlan(span) }),
	}
}

func (d drawer) callPlan() callPlan {
	p := callPlan{Kind: singleCall, Patience: d.sometimes(0.3, 100*time.Microsecond, time.Minute)}
	p.Cancels = p.Patience > 0 && d.chance(0.5)
	if d.chance(0.4) {
		p.Kind = oneOf(d, batchCall, batchCall, batchCall, batchCall, transactionCall, transactionCall,
			transactionCall, listCall, listCall, listCall, deletePrefixCall)
	}
	switch p.Kind {
	case singleCall:
		p.Operations = several(1, d.operationPlan)
		p.IdempotencyKey, p.Repeats = d.chance(0.1), d.chance(0.5)
	case batchCall:
		p.Operations, p.IdempotencyKey = several(d.size(1, 5), d.operationPlan), d.chance(0.1)
	case transactionCall:
		p.If, p.Else = several(d.below(3), d.operationPlan), several(d.below(2), d.operationPlan)
		p.Operations = several(d.size(1, 3), d.operationPlan)
		p.IdempotencyKey, p.Repeats = d.chance(0.1), d.chance(0.5)
	case listCall:
		p.List = d.listOptions()
	case deletePrefixCall:
		p.List.Prefix = oneOf(d, prefixes...)
	}
	canSucceedInPart := p.Kind == batchCall || p.Kind == deletePrefixCall
	if d.chance(0.05) || (canSucceedInPart && d.chance(0.6)) {
		p.Faults = d.faultSeries(p.Kind)
	}
	return p
}

// faultSeries draws faults for one call: the first request succeeds in part, and the following
// requests fail. The client must then combine what it has learned from several requests. Faults
// that are drawn independently seldom last until the call gives up.
func (d drawer) faultSeries(kind callKind) []fault {
	refusal := func(request requestFate, reply replyFate) fault {
		return fault{
			Request:    request,
			Code:       oneOf(d, refusals...),
			RetryAfter: 1,
			Lines:      1 + d.below(255),
			Reply:      reply,
			Position:   d.fraction(),
		}
	}
	first := refusal(refuseLines, cutAfterLine)
	if kind == deletePrefixCall {
		first = fault{Reply: endReply}
	}
	failure := func() fault {
		return oneOf(d, fault{Reply: loseReply}, fault{Reply: loseReply}, fault{Request: loseRequest},
			refusal(refuseRequest, ""), refusal(refuseRequest, ""), refusal(refuseLines, cutAfterLine))
	}
	second := failure()
	rest := slices.Repeat([]fault{oneOf(d, second, failure())}, oneOf(d, 0, 1, 5, 5))
	return append([]fault{first, second}, rest...)
}

func (d drawer) operationPlan() operationPlan {
	p := operationPlan{
		Op:        oneOf(d, "get", "get", "get", "put", "put", "put", "increment", "increment", "delete", "expiry"),
		Key:       oneOf(d, d.keys...),
		Condition: oneOf(d, "", "", "", "", "absent", "present", "revision"),
		Lifetime:  d.sometimes(0.25, time.Millisecond, time.Minute).Round(time.Millisecond),
	}
	p.AsDeadline = p.Lifetime > 0 && d.chance(0.3)
	if p.Op == "put" && d.chance(0.2) {
		p.Padding = d.size(1, 2*wire.MaxAutoBatchValueBytes)
	}
	if p.Op == "increment" {
		p.Bound = oneOf(d, "", "", "min", "max")
	}
	return p
}

func (d drawer) listOptions() client.ListOptions {
	o := client.ListOptions{
		Prefix:   oneOf(d, keyPrefix, oneOf(d, prefixes...)),
		Start:    oneOf(d, "", "", "", oneOf(d, d.keys...)),
		End:      oneOf(d, "", "", "", oneOf(d, d.keys...)),
		Reverse:  d.chance(0.4),
		KeysOnly: d.chance(0.2),
		Limit:    oneOf(d, 0, 0, 0, 1, 2, 4),
		PageSize: d.below(4),
		Snapshot: d.chance(0.15),
	}
	if o.End != "" && o.End < o.Start {
		o.Start, o.End = o.End, o.Start
	}
	return o
}

func (d drawer) watchPlan(span time.Duration) watchPlan {
	p := watchPlan{
		At:          d.within(span),
		Client:      d.below(d.clients),
		Options:     client.WatchOptions{FromNow: d.chance(0.3), Previous: d.chance(0.5)},
		Pause:       d.sometimes(0.2, time.Millisecond, 500*time.Millisecond),
		ResumeEvery: oneOf(d, 0, 0, 3, 10),
		StartsAnew:  d.chance(0.5),
	}
	if d.chance(0.3) {
		p.Options.Key = oneOf(d, d.keys...)
	} else {
		p.Options.Prefix = oneOf(d, prefixes...)
	}
	return p
}

func (d drawer) contenderPlan(span time.Duration, kind contenderKind) contenderPlan {
	ttl := d.duration(100*time.Millisecond, 10*time.Second).Round(time.Millisecond)
	return contenderPlan{
		Kind:          kind,
		At:            d.within(span),
		Client:        d.below(d.clients),
		TTL:           ttl,
		Hold:          d.duration(ttl/5, 5*ttl),
		Patience:      d.duration(100*time.Millisecond, 2*time.Minute),
		AddAfter:      d.duration(time.Millisecond, 2*time.Second),
		ReturnsTheJob: d.chance(0.3),
		ContendsAgain: d.chance(0.3),
		Disturbance:   d.disturbance(ttl),
	}
}

func (d drawer) leasePlan(span time.Duration) leasePlan {
	ttl := d.duration(300*time.Millisecond, 15*time.Second).Round(time.Millisecond)
	p := leasePlan{
		At:          d.within(span),
		Client:      d.below(d.clients),
		TTL:         ttl,
		Keys:        1 + d.below(3),
		Renewals:    d.below(7),
		RivalBefore: d.below(10),
		Ends:        d.chance(0.7),
		Disturbance: d.disturbance(ttl),
	}
	if d.chance(0.3) { // one or two renewals of the keys, which are batches, get no reply
		p.Disturbance = disturbance{Lasts: d.duration(ttl/2, ttl), Fault: fault{Reply: loseReply}, OnlyBatches: true}
	}
	return p
}

func (d drawer) disturbance(ttl time.Duration) disturbance {
	if d.chance(0.5) {
		return disturbance{}
	}
	f := oneOf(d, d.lastingFault(), fault{Reply: loseReply}, fault{Request: loseRequest})
	return disturbance{
		After:      d.within(ttl),
		Lasts:      d.duration(ttl/4, 3*ttl),
		Fault:      f,
		SlowBefore: d.sometimes(0.5, ttl/50, ttl/5),
	}
}

func (d drawer) faultPlan(span time.Duration) faultPlan {
	rate := oneOf(d, 0.1, 0.25, 0.5, 0.8)
	p := faultPlan{End: span + d.duration(time.Millisecond, 20*time.Second)}
	p.Requests = several(20+d.below(40), func() fault {
		if !d.chance(rate) {
			return fault{}
		}
		return d.fault()
	})
	p.Retries = several(5+d.below(10), func() fault {
		refusal := fault{Request: refuseLines, Code: oneOf(d, refusals...), RetryAfter: 1, Lines: 1 + d.below(255)}
		return oneOf(d, fault{}, fault{}, d.fault(), refusal)
	})
	p.Dials = several(5+d.below(10), func() dialFault {
		if !d.chance(rate / 2) {
			return dialFault{}
		}
		return d.dialFault()
	})
	p.Outages = several(d.below(3), func() outage {
		o := outage{Endpoint: oneOf(d, -1, d.below(d.endpoints)), From: d.within(span), Request: d.lastingFault()}
		o.Until = o.From + d.duration(50*time.Millisecond, time.Minute)
		if d.chance(0.3) {
			o.Dial = d.dialFault()
		}
		p.End = max(p.End, o.Until)
		return o
	})
	return p
}

func (d drawer) dialFault() dialFault {
	return dialFault{Delay: d.sometimes(0.5, time.Millisecond, time.Minute), Refused: d.chance(0.6)}
}

// lastingFault draws a fault for all requests of some time. A node cannot say of every new writer
// that its id has passed, so the client tries the next writer without a pause.
func (d drawer) lastingFault() fault {
	f := d.fault()
	if f.Code == wire.CodeWriteIDPassed {
		f.Code = wire.CodeTooManyWriters
	}
	return f
}

func (d drawer) fault() fault {
	f := fault{
		Request:      oneOf(d, "", "", "", "", refuseRequest, refuseRequest, refuseLines, loseRequest, executeLater),
		RequestDelay: d.sometimes(0.2, time.Millisecond, 3*time.Minute),
		ReplyDelay:   d.sometimes(0.2, time.Millisecond, 3*time.Minute),
		ProxyStatus:  oneOf(d, 502, 503, 504),
		Position:     d.fraction(),
	}
	switch f.Request {
	case refuseRequest, refuseLines:
		f.Code, f.RetryAfter, f.Lines = oneOf(d, refusals...), d.size(1, 40), 1+d.below(255)
		f.Reply = oneOf(d, "", "", "", "", "", "", cutReply, endReply)
	case executeLater:
		f.RequestDelay = d.duration(time.Millisecond, 3*time.Minute)
		f.Reply = oneOf(d, loseReply, replaceReply)
	case loseRequest:
		f.Reply = oneOf(d, loseReply, replaceReply)
	default:
		f.Reply = oneOf(d, "", loseReply, replaceReply, cutReply, cutReply, stallReply, endReply)
	}
	if f.Reply == stallReply {
		f.ReplyDelay = d.duration(time.Millisecond, 3*time.Minute)
	}
	return f
}
