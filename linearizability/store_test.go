package linearizability

import (
	"fmt"
	"math/rand/v2"
	"slices"
)

// testStore is a small store with concurrent clients in virtual time. From a seed it makes a
// history and its commit log: correct ones, or wrong ones with one injected defect.
type testStore struct {
	storeConfig
	random *rand.Rand
	now    int64
	keys   []*storeKey
	shards []storeShard
	late   []*attempt // pending after their clients have stopped waiting

	history []Operation
	commits []Commit

	opportunities int      // for the defect so far
	fired         bool     // the defect has happened
	delayed       *attempt // acknowledged but not executed: the defect reordered
}

type storeConfig struct {
	seed       uint64
	clients    int
	keys       int
	shards     int
	operations int // at least
	loss       int // percentage of writes without a reply
	idempotent int // percentage of writes with an idempotency key; without a reply they are repeated
	lists      int // percentage of operations
	receipts   bool
	reads      int // percentage of operations

	defect defect
	nth    int // the opportunity at which it happens, from 0
}

type defect string

const (
	staleRead       defect = "stale read"
	lostWrite       defect = "lost write"
	lostDelete      defect = "lost delete"
	duplicatedWrite defect = "duplicated write"
	reordered       defect = "reordered"
	phantomValue    defect = "phantom value"
	wrongRevision   defect = "wrong revision"
	nonAtomicCAS    defect = "non-atomic cas"
)

var defects = []defect{
	staleRead, lostWrite, lostDelete, duplicatedWrite, reordered, phantomValue, wrongRevision, nonAtomicCAS,
}

type storeKey struct {
	name     string
	shard    int
	state    concrete
	past     []concrete        // earlier states
	first    map[string]Commit // by idempotency key
	revision *uint64           // shared by some keys
}

type storeShard struct {
	index    uint64
	position int
	sealed   bool // the last entry was observed, so the next write starts a new one
}

// loss says what happens to a write without a reply.
type loss int

const (
	notLost loss = iota
	neverExecuted
	executedInTime
	executedLate // when its client has stopped waiting
)

// attempt is a pending operation.
type attempt struct {
	op      Operation
	key     *storeKey
	time    int64    // of its execution
	seen    concrete // state of the key when it was called
	loss    loss
	done    bool
	reply   Output
	outcome Outcome
	receipt *Receipt
}

func runStore(c storeConfig) *testStore {
	st := &testStore{storeConfig: c, random: rand.New(rand.NewPCG(c.seed, 1))}
	st.storeConfig.shards = max(1, c.shards)
	st.shards = make([]storeShard, st.storeConfig.shards)
	counters := make([]uint64, st.storeConfig.shards*2)
	for i := range c.keys {
		st.keys = append(st.keys, &storeKey{
			name: fmt.Sprintf("k%03d", i), shard: i % st.storeConfig.shards, first: map[string]Commit{},
			revision: &counters[i%len(counters)],
		})
	}
	clients := make([]*attempt, c.clients)
	again := make([]*Operation, c.clients)
	for called := 0; called < c.operations || slices.ContainsFunc(clients, func(a *attempt) bool { return a != nil }); {
		st.now += 1 + st.random.Int64N(3)
		i := st.random.IntN(c.clients)
		switch a := clients[i]; {
		case a == nil && called < c.operations:
			called++
			clients[i] = st.call(i, again[i])
			again[i] = nil
		case a != nil && !a.done && a.loss != neverExecuted && a.loss != executedLate:
			st.execute(a)
		case a != nil:
			clients[i] = nil
			st.give(a)
			if a.hasReply() || a.op.Input.IdempotencyKey == "" {
				break
			}
			again[i] = &a.op
		}
		st.runLate()
	}
	return st
}

func (a *attempt) hasReply() bool { return a.loss == notLost }

func (st *testStore) percent(n int) bool { return st.random.IntN(100) < n }

// call starts an operation: a new one, or another attempt under the same idempotency key.
func (st *testStore) call(client int, again *Operation) *attempt {
	if again != nil {
		a := &attempt{op: *again, key: st.find(again.Key)}
		a.op.Call, a.op.Client, a.seen = st.now, client, a.key.state
		return a
	}
	if st.percent(st.lists) {
		return &attempt{
			op: Operation{Kind: List, Listing: &Listing{Prefix: "k"}, Call: st.now, Client: client, Node: "n0"},
		}
	}
	key := st.keys[st.random.IntN(len(st.keys))]
	o := Operation{
		Kind:   Get,
		Key:    key.name,
		Call:   st.now,
		Client: client,
		Node:   fmt.Sprintf("s%dn%d", key.shard, st.random.IntN(3)),
	}
	if !st.percent(st.reads) {
		o.Kind = []Kind{Put, Put, Create, Update, CAS, CAS, CAS, Delete, Delete}[st.random.IntN(9)]
	}
	if !o.Kind.reads() && o.Kind != Delete {
		o.Input.Value = fmt.Sprintf("v%d", st.now)
	}
	if o.Kind == CAS || (o.Kind == Delete && st.percent(50)) {
		o.Input.Revision = max(1, key.state.revision)
	}
	a := &attempt{op: o, key: key, seen: key.state}
	if !o.Kind.reads() {
		if st.percent(st.idempotent) {
			a.op.Input.IdempotencyKey = fmt.Sprintf("q%d", st.now)
		}
		if st.percent(st.loss) {
			a.loss = loss(1 + st.random.IntN(3))
		}
		if a.loss == executedLate {
			a.time = st.now + st.random.Int64N(200)
			st.late = append(st.late, a)
		}
	}
	return a
}

func (st *testStore) find(name string) *storeKey {
	i := slices.IndexFunc(st.keys, func(k *storeKey) bool { return k.name == name })
	return st.keys[i]
}

func (st *testStore) runLate() {
	st.late = slices.DeleteFunc(st.late, func(a *attempt) bool {
		if a.time > st.now {
			return false
		}
		st.execute(a)
		return true
	})
	if st.delayed != nil && st.random.IntN(16) == 0 {
		a := st.delayed
		st.delayed = nil
		st.execute(a)
	}
}

// give adds the finished operation to the history.
func (st *testStore) give(a *attempt) {
	o := a.op
	o.Return, o.Output, o.Outcome, o.Receipt = st.now, a.reply, a.outcome, a.receipt
	if !a.hasReply() {
		o.Return, o.Output, o.Outcome, o.Receipt = NoReturn, Output{}, Unknown, nil
	}
	if o.Kind == Delete && o.Output.Result == OK && st.percent(70) {
		o.Output.Revision = 0 // kvorum's replies do not have it
	}
	st.history = append(st.history, o)
}

// inject reports whether the defect happens here.
func (st *testStore) inject(d defect) bool {
	if st.defect != d {
		return false
	}
	st.opportunities++
	if st.opportunities-1 != st.nth {
		return false
	}
	st.fired = true
	return true
}

func (st *testStore) execute(a *attempt) {
	if a.op.Kind.reads() {
		st.read(a)
		return
	}
	if !a.done && a.loss == notLost && a.op.Kind == Put && a.op.Input.IdempotencyKey == "" && st.inject(reordered) {
		// acknowledged now, executed later
		r := *a.key.revision + 5
		a.done, a.outcome, a.reply = true, Applied, Output{Result: OK, Revision: r}
		a.time = int64(r)
		st.delayed = a
		return
	}
	st.write(a)
}
