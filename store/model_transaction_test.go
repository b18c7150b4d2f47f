package store

import (
	"bytes"
	"encoding/binary"
	"maps"
	"slices"

	"pgregory.net/rapid"
)

type modelLock struct {
	id        TransactionID
	home      string
	then, els *Command
	keys      [][]byte
	since     uint64
}

// modelID is an id at the slot of a home key.
type modelID struct {
	slot Slot
	id   TransactionID
}

type modelDecision struct {
	decision Decision
	keys     [][]byte
	since    uint64
}

// transaction executes a command of a transaction that is not refused for its slot.
func (m *model) transaction(c Command) Result {
	t, home := *c.Transaction, m.slot(string(c.Key))
	r := Result{Slot: home, Epoch: m.epoch}
	switch c.Kind {
	case CommandPrepare:
		return m.prepare(c)
	case CommandFinish:
		return m.finish(t)
	case CommandForget:
		delete(m.decisions, modelID{home, t.ID})
		r.Code = OK
		return r
	case CommandCommit:
		return m.commit(c, r)
	case CommandTransact:
		if refused, ok := m.mayLock(t, false); !ok {
			if refused.Code == Locked {
				refused.Slot = home
				if tried := m.clone().once(c, home); tried.Replayed {
					return tried
				}
			}
			return refused
		}
		return m.once(c, home)
	}
	codes := map[Decision]Code{ExecuteThen: ExecutedThen, ExecuteElse: ExecutedElse, Abort: Aborted}
	if d, ok := m.decisions[modelID{home, t.ID}]; ok {
		if r.Code = codes[d.decision]; len(d.keys) == 0 {
			r.Code = Forgotten
		}
		return r
	}
	l, locked := m.locks[string(c.Key)]
	if !locked || l.id != t.ID || t.Decision == Abort || t.Decision == Undecided {
		keys := l.keys
		r.Code = Aborted
		if !locked || l.id != t.ID {
			keys, r.Code = nil, Forgotten
		}
		m.decide(home, t.ID, Abort, keys)
		return r
	}
	r = m.once(c, home)
	if c.IdempotencyKey != "" && (r.Replayed || !r.Code.Applied()) {
		m.decide(home, t.ID, Abort, l.keys)
	}
	return r
}

// commit tries the transaction on a copy first.
func (m *model) commit(c Command, r Result) Result {
	t := *c.Transaction
	if _, isDecided := m.decisions[modelID{r.Slot, t.ID}]; isDecided || t.Deadline <= m.time {
		r.Code = Aborted
		return r
	}
	if refused, ok := m.mayLock(t, false); !ok {
		if refused.Code == Locked {
			refused.Slot = r.Slot
		}
		return refused
	}
	if tried := m.clone().transact(c, r); tried.Transaction.Decision == Abort {
		return tried
	}
	r = m.once(c, r.Slot)
	if d, isExecuted := map[Code]Decision{ExecutedThen: ExecuteThen, ExecutedElse: ExecuteElse}[r.Code]; isExecuted && !r.Replayed {
		m.decide(r.Slot, t.ID, d, t.Keys)
	}
	return r
}

func (m *model) decide(home Slot, id TransactionID, d Decision, keys [][]byte) {
	maps.DeleteFunc(m.decisions, func(of modelID, old modelDecision) bool {
		return of.slot == home && len(old.keys) == 0 && old.since+600_000 <= m.time
	})
	m.decisions[modelID{home, id}] = modelDecision{d, keys, m.time}
}

func (m *model) mayLock(t Transaction, mayOwnLocks bool) (Result, bool) {
	for _, key := range keysOf(t) {
		s := m.slot(key)
		if o := m.ownership[s]; !o.Owned {
			return Result{Code: NotOwner, Slot: s, Shard: o.MovedTo, Epoch: m.epoch}, false
		}
		if l, locked := m.locks[key]; locked && (l.id != t.ID || !mayOwnLocks) {
			return Result{Code: Locked, Epoch: m.epoch}, false
		}
	}
	return Result{}, true
}

func keysOf(t Transaction) (keys []string) {
	for _, c := range t.Compare {
		keys = append(keys, string(c.Key))
	}
	for _, c := range slices.Concat(t.Then, t.Else) {
		keys = append(keys, string(c.Key))
	}
	return keys
}

func (m *model) holds(t Transaction) bool {
	for _, c := range t.Compare {
		row, present := m.rows[string(c.Key)]
		if !map[ComparisonKind]bool{
			IsAbsent: !present, IsPresent: present, HasValue: present && bytes.Equal(row.Value, c.Value), AtRevision: present && row.Revision == c.Revision,
		}[c.Kind] {
			return false
		}
	}
	return true
}

func (m *model) expected(list []Command) (results []OperationResult) {
	for _, c := range list {
		row, present := m.rows[string(c.Key)]
		o := OperationResult{Result: Result{Code: OK, Slot: m.slot(string(c.Key))}}
		if c.Kind == CommandGet && present {
			o.Row = &row
		}
		if c.Kind == CommandIncrement {
			sum := m.increment(c, o.Result, row, present)
			o.Code, o.Number = sum.Code, sum.Number
		} else if c.Kind != CommandGet {
			o.Code = map[CommandKind]map[bool]Code{
				CommandPut: {true: Replaced, false: Created}, CommandSetExpiry: {true: Replaced, false: NotFound}, CommandDelete: {true: Deleted, false: NotFound},
			}[c.Kind][present]
		}
		results = append(results, o)
	}
	return results
}

// execute of a transaction whose keys are free.
func (m *model) transact(c Command, r Result) Result {
	t := *c.Transaction
	if c.Kind == CommandDecide {
		r.Code = map[Decision]Code{ExecuteThen: ExecutedThen, ExecuteElse: ExecutedElse}[t.Decision]
		m.decide(r.Slot, t.ID, t.Decision, m.locks[string(c.Key)].keys)
		return r
	}
	done := &TransactionResult{Holds: m.holds(t), Decision: ExecuteElse}
	if c.Kind == CommandCommit && t.Decision != ExecuteThen {
		done.Holds = false
	}
	list, into := t.Else, &done.Else
	r.Code, r.Transaction = ExecutedElse, done
	if done.Holds {
		list, into, done.Decision, r.Code = t.Then, &done.Then, ExecuteThen, ExecutedThen
	}
	*into = m.expected(list)
	for _, o := range *into {
		if o.Code == NotANumber || o.Code == OutOfRange {
			r.Code, done.Decision = o.Code, Abort
			return r
		}
	}
	for i, c := range list {
		if c.Kind != CommandGet {
			(*into)[i].Result = m.execute(c, m.slot(string(c.Key)))
		}
	}
	return r
}

func (m *model) prepare(c Command) Result {
	t, r := *c.Transaction, Result{Epoch: m.epoch}
	home := m.slot(string(c.Key))
	if len(t.Keys) > 0 {
		if _, ok := m.decisions[modelID{home, t.ID}]; ok {
			r.Code = Aborted
			return r
		}
		at := slices.IndexFunc(m.asked, func(o modelOperation) bool { return o.key == c.IdempotencyKey && o.row.Slot == home })
		if c.IdempotencyKey != "" && at >= 0 && sameRequest(m.asked[at].request, c) {
			return m.replayed(m.asked[at], Result{Epoch: m.epoch})
		}
	}
	if refused, ok := m.mayLock(t, true); !ok {
		return refused
	}
	r.Code, r.Transaction = OK, &TransactionResult{Holds: m.holds(t), Then: m.expected(t.Then), Else: m.expected(t.Else)}
	for _, key := range keysOf(t) {
		if _, locked := m.locks[key]; locked {
			continue
		}
		l := modelLock{id: t.ID, home: string(c.Key), then: writeOf(t.Then, []byte(key)), els: writeOf(t.Else, []byte(key)), since: m.time}
		if key == l.home {
			l.keys = t.Keys
		}
		m.locks[key] = l
	}
	return r
}

func (m *model) finish(t Transaction) Result {
	done := &TransactionResult{Decision: t.Decision}
	for _, key := range t.Keys {
		if o := m.ownership[m.slot(string(key))]; !o.Owned {
			return Result{Code: NotOwner, Slot: m.slot(string(key)), Shard: o.MovedTo, Epoch: m.epoch}
		}
	}
	for _, key := range t.Keys {
		o := OperationResult{Result: Result{Code: OK, Slot: m.slot(string(key))}}
		if l, locked := m.locks[string(key)]; locked && l.id == t.ID {
			delete(m.locks, string(key))
			if write := map[Decision]*Command{ExecuteThen: l.then, ExecuteElse: l.els}[t.Decision]; write != nil {
				o.Result = m.execute(*write, o.Slot)
			}
		}
		done.Finished = append(done.Finished, o)
	}
	return Result{Code: OK, Epoch: m.epoch, Transaction: done}
}

// transactionRows returns all locks and decisions in the form of rows: kind, slot, key, value,
// time.
func (m *model) transactionRows(each func(kind byte, s Slot, key string, value []byte, since uint64)) {
	list := func(b []byte, keys [][]byte) []byte {
		b = binary.AppendUvarint(b, uint64(len(keys)))
		for _, key := range keys {
			b = append(binary.AppendUvarint(b, uint64(len(key))), key...)
		}
		return b
	}
	for key, l := range m.locks {
		b := append(binary.AppendUvarint(l.id[:], uint64(len(l.home))), l.home...)
		for _, c := range []*Command{l.then, l.els} {
			if c == nil {
				b = append(b, 0)
			} else {
				b = appendCommand(append(b, 1), c)
			}
		}
		each('l', m.slot(key), key, list(b, l.keys), l.since)
	}
	for id, d := range m.decisions {
		each('d', id.slot, string(id.id[:]), list([]byte{byte(d.decision)}, d.keys), d.since)
	}
}

var genTransaction = rapid.Custom(func(t *rapid.T) *Transaction {
	o := &Transaction{ID: TransactionID{byte(rapid.IntRange(1, 4).Draw(t, "id"))}}
	o.Decision = rapid.SampledFrom([]Decision{Undecided, ExecuteThen, ExecuteThen, ExecuteElse, Abort}).Draw(t, "decision")
	for range rapid.IntRange(0, 2).Draw(t, "comparisons") {
		c := Comparison{Kind: ComparisonKind(rapid.IntRange(1, 4).Draw(t, "kind")), Key: genKey.Draw(t, "key")}
		switch c.Kind {
		case HasValue:
			c.Value = []byte(rapid.SampledFrom([]string{"", "1"}).Draw(t, "value"))
		case AtRevision:
			c.Revision = Revision(rapid.IntRange(0, 9).Draw(t, "revision"))
		}
		o.Compare = append(o.Compare, c)
	}
	for _, list := range []*[]Command{&o.Then, &o.Else} {
		seen := map[string]bool{}
		for range rapid.IntRange(0, 3).Draw(t, "operations") {
			c := Command{Key: genKey.Draw(t, "key"), Kind: rapid.SampledFrom([]CommandKind{CommandGet, CommandPut, CommandPut, CommandDelete, CommandIncrement, CommandSetExpiry}).Draw(t, "operation")}
			if c.Kind == CommandPut {
				c.Value = []byte(rapid.SampledFrom([]string{"", "1", "x"}).Draw(t, "value"))
			}
			if c.Kind == CommandPut || c.Kind == CommandSetExpiry {
				c.TTL = genTTL.Draw(t, "time to live")
			}
			if c.Kind == CommandIncrement {
				c.Step = 1
			}
			if !seen[string(c.Key)] {
				seen[string(c.Key)] = true
				*list = append(*list, c)
			}
		}
	}
	o.Keys = append(o.Keys, rapid.SliceOfN(genKey, 0, 4).Draw(t, "keys")...)
	return o
})
