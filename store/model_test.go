package store

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"math/big"
	"slices"

	"github.com/zeebo/xxh3"
)

// model is a simple implementation of the machine: Go maps, lists, copies of everything, no caches.
type model struct {
	id        *Identity
	index     uint64
	term      uint64
	time      uint64
	stopwatch uint64 // the last reading in term watched
	watched   uint64
	clock     uint64 // wall clock of the current entry
	rows      map[string]Row
	revisions map[Slot]Revision
	restoring map[Slot]Revision // where a restore may still store rows
	ownership map[Slot]Ownership
	locks     map[string]modelLock
	decisions map[modelID]modelDecision
	asked     []modelOperation
	epoch     Epoch
	inherited uint64   // idempotency rows up to this index are from the log of the parent
	raft      []string // members of the Raft group
	parts     map[Shard]modelPart
	table     modelTable
}

type modelOperation struct {
	key     string
	request Command
	time    uint64
	row     IdempotencyRow
}

func newModel() *model {
	return &model{
		rows: map[string]Row{}, revisions: map[Slot]Revision{}, restoring: map[Slot]Revision{}, ownership: map[Slot]Ownership{}, parts: map[Shard]modelPart{}, locks: map[string]modelLock{}, decisions: map[modelID]modelDecision{},
	}
}

func (m *model) clone() *model {
	c := *m
	c.rows, c.revisions = maps.Clone(m.rows), maps.Clone(m.revisions)
	c.restoring, c.locks, c.decisions = maps.Clone(m.restoring), maps.Clone(m.locks), maps.Clone(m.decisions)
	c.ownership, c.parts = maps.Clone(m.ownership), maps.Clone(m.parts)
	c.asked, c.table = slices.Clone(m.asked), m.table.clone()
	return &c
}

func (m *model) apply(index, term uint64, e Entry) []Result {
	if index <= m.index {
		return nil
	}
	if m.watched != term {
		m.stopwatch = 0
	}
	if passed := e.Stopwatch.Elapsed - m.stopwatch; e.Stopwatch.Term == term && e.Stopwatch.Elapsed > m.stopwatch {
		m.time += passed
		m.stopwatch += passed
	}
	m.index, m.term, m.watched, m.clock = index, term, term, e.Time
	m.expire(e.ExpiryLimit)
	results := []Result{}
	for _, c := range e.Commands {
		results = append(results, m.command(c))
	}
	return results
}

func (m *model) command(c Command) Result {
	switch {
	case c.Kind == CommandInit && m.id == nil:
		id := *c.Identity
		if id.Cluster == "" || id.ShardCount < 1 || id.ShardCount > 256 || uint32(id.Shard) >= id.ShardCount {
			return Result{Code: IdentityMismatch}
		}
		m.id, m.epoch, m.table = &id, 1, newModelTable(id.ShardCount)
		for s := range 256 {
			if uint32(s)%id.ShardCount == uint32(id.Shard) {
				m.ownership[Slot(s)] = Ownership{Owned: true, Epoch: 1}
			}
		}
		return Result{Code: OK, Epoch: 1}
	case c.Kind == CommandInit && *c.Identity != *m.id:
		return Result{Code: IdentityMismatch, Epoch: m.epoch}
	case m.id == nil:
		return Result{Code: Uninitialised}
	case c.Kind == CommandRegisterShard || c.Kind == CommandPlanSplit || c.Kind == CommandAdvanceSplit:
		return m.changeTable(c)
	case c.Kind == CommandSplit:
		code := m.split(*c.Split)
		return Result{Code: code, Epoch: m.epoch}
	case c.Kind == CommandReleasePart:
		return Result{Code: m.releasePart(c.Split.NewShard), Epoch: m.epoch}
	case c.Kind == CommandPut || c.Kind == CommandDelete || c.Kind == CommandRestore || c.Kind == CommandIncrement || c.Kind == CommandSetExpiry:
		return m.write(c)
	case c.Kind == CommandDeletePrefix:
		return m.deletePrefix(*c.Deletion)
	case c.Kind == CommandPrepare || c.Kind == CommandFinish:
		return m.transaction(c)
	case c.Kind.isTransaction():
		if s := m.slot(string(c.Key)); !m.ownership[s].Owned {
			return Result{Code: NotOwner, Slot: s, Shard: m.ownership[s].MovedTo, Epoch: m.epoch}
		}
		return m.transaction(c)
	case c.Kind == CommandPrepareRestore:
		return m.prepareRestore(c.SlotRevision)
	}
	return Result{Code: OK, Epoch: m.epoch}
}

func (m *model) slot(key string) Slot {
	if m.id.SlotFunction == Hash {
		h := sha256.Sum256([]byte(key))
		return Slot(h[0])
	}
	if key == "" {
		return 0
	}
	return Slot(key[len(key)-1])
}

func (m *model) write(c Command) Result {
	s := m.slot(string(c.Key))
	if o := m.ownership[s]; !o.Owned {
		return Result{Code: NotOwner, Slot: s, Shard: o.MovedTo, Epoch: m.epoch}
	}
	if _, locked := m.locks[string(c.Key)]; locked {
		return Result{Code: Locked, Slot: s, Epoch: m.epoch}
	}
	return m.once(c, s)
}

// once executes a write, but not twice under one idempotency key.
func (m *model) once(c Command, s Slot) Result {
	if c.IdempotencyKey == "" {
		return m.execute(c, s)
	}
	at := slices.IndexFunc(m.asked, func(o modelOperation) bool { return o.key == c.IdempotencyKey && o.row.Slot == s })
	refused := func(code Code) Result { return Result{Code: code, Slot: s, Epoch: m.epoch} }
	if at < 0 {
		if c.After > 0 {
			return refused(IdempotencyGap)
		}
		if !m.makeRoom(s, kindOf(c)) {
			return refused(IdempotencyFull)
		}
	} else {
		last := m.asked[at]
		switch {
		case sameRequest(last.request, c):
			return m.replayed(last, Result{Slot: s, Epoch: m.epoch})
		case c.Number == 0, last.request.Number == 0, c.Number == last.request.Number:
			return refused(IdempotencyMismatch)
		case c.Number < last.request.Number:
			return refused(IdempotencyPassed)
		case c.After > last.request.Number:
			return refused(IdempotencyGap)
		}
		m.asked = slices.Delete(slices.Clone(m.asked), at, at+1)
	}
	r := m.execute(c, s)
	row := IdempotencyRow{Slot: s, Result: Result{Code: r.Code, Slot: s, Revision: r.Revision, Number: r.Number}, Index: m.inherited + m.index, Term: m.term, Number: c.Number}
	row.Time = min(m.clock/1000, 1<<32-1) * 1000
	m.asked = append(slices.Clone(m.asked), modelOperation{c.IdempotencyKey, c, m.time, row})
	return r
}

// replayed completes r with the result of the first request.
func (m *model) replayed(first modelOperation, r Result) Result {
	r.Code, r.Revision, r.Replayed, r.Number = first.row.Result.Code, first.row.Result.Revision, true, first.row.Result.Number
	if r.Code == Incremented {
		return r
	}
	r.ReplayIndex, r.ReplayTerm = first.row.Index-m.inherited, first.row.Term
	if first.row.Index <= m.inherited {
		r.ReplayIndex, r.ReplayTerm = 1, 1
	}
	return r
}

func sameRequest(a, b Command) bool {
	return (a.Kind == b.Kind || a.Kind.isTransaction() && b.Kind.isTransaction()) && bytes.Equal(a.Key, b.Key) && bytes.Equal(a.Value, b.Value) && a.Condition == b.Condition &&
		a.Revision == b.Revision && a.Number == b.Number && a.TTL == b.TTL && a.Step == b.Step
}

// kindOf returns the share that a write uses.
func kindOf(c Command) string {
	switch {
	case c.Number > 0:
		return "numbered"
	case c.Batched:
		return "batched"
	}
	return "single"
}

func (m *model) makeRoom(s Slot, kind string) bool {
	limit := m.id.IdempotencyBytes / IdempotencyRowBytes * map[string]uint64{"single": 10, "batched": 4, "numbered": 2}[kind] / 16
	count := func(counts func(modelOperation) bool) (n uint64) {
		for _, o := range m.asked {
			if kindOf(o.request) == kind && counts(o) {
				n++
			}
		}
		return n
	}
	ofSlot := func(o modelOperation) bool { return o.row.Slot == s }
	fits := func() bool { return count(ofSlot) < 8*(limit-count(func(modelOperation) bool { return true })) }
	forget := func(gone func(modelOperation) bool) {
		m.asked = slices.DeleteFunc(slices.Clone(m.asked), func(o modelOperation) bool { return kindOf(o.request) == kind && gone(o) })
	}
	step := func(o modelOperation) uint64 { return o.time / 10_000 }
	if now := m.time / 10_000; !fits() {
		forget(func(o modelOperation) bool { return step(o)+60 < now })
		if !fits() {
			end, all := uint64(0), count(ofSlot)
			for all > 0 && (end == 0 || count(func(o modelOperation) bool { return ofSlot(o) && step(o) < end }) < max(all/16, 1)) {
				end++
			}
			forget(func(o modelOperation) bool { return ofSlot(o) && step(o)+12 < now && step(o) < end })
		}
	}
	return fits()
}

func (m *model) execute(c Command, s Slot) Result {
	if c.Kind.isTransaction() {
		return m.transact(c, Result{Slot: s, Epoch: m.epoch})
	}
	old, present := m.rows[string(c.Key)]
	if c.Kind == CommandRestore {
		return m.restore(c, s)
	}
	holds := map[Condition]bool{
		Always: true, IfAbsent: !present, IfPresent: present, IfRevision: present && old.Revision == c.Revision,
	}
	r := Result{Slot: s, Epoch: m.epoch}
	switch {
	case !holds[c.Condition]:
		r.Code, r.Revision = PreconditionFailed, old.Revision
		return r
	case (c.Kind == CommandDelete || c.Kind == CommandSetExpiry) && !present:
		r.Code = NotFound
		return r
	case c.Kind == CommandDelete:
		m.endRestore(s)
		m.remove(string(c.Key))
		r.Code, r.Revision = Deleted, m.revisions[s]
		return r
	}
	row := Row{Value: bytes.Clone(c.Value)}
	if c.TTL > 0 {
		row.Expires = m.time + c.TTL
	}
	r.Code = Created
	if present {
		r.Code = Replaced
	}
	if c.Kind == CommandSetExpiry {
		row.Value = old.Value
	}
	if c.Kind == CommandIncrement {
		if r = m.increment(c, r, old, present); r.Code != Incremented {
			return r
		}
		row.Value = fmt.Append(nil, r.Number)
		if present {
			row.Expires = old.Expires
		}
	}
	m.endRestore(s)
	m.revisions[s]++
	row.Revision, row.Modified = m.revisions[s], m.clock
	if row.Created = row.Revision; present {
		row.Created = old.Created
	}
	m.rows[string(c.Key)], r.Revision, r.Expires = row, row.Revision, row.Expires
	return r
}

func (m *model) operationBytes() uint64 { return IdempotencyRowBytes * uint64(len(m.asked)) }

func (m *model) dataBytes() (n uint64) {
	for key, row := range m.rows {
		n += uint64(len(key)+len(row.Value)) + RowOverhead
		if row.Expires > 0 {
			n += uint64(len(key)) + ExpiryOverhead
		}
	}
	m.transactionRows(func(_ byte, _ Slot, key string, value []byte, _ uint64) {
		n += uint64(len(key)+len(value)) + RowOverhead
	})
	return n
}

// digest adds up, with big numbers, what the format says about each row; s < 0 means all slots and
// parts.
func (m *model) digest(s int) string { return fmt.Sprintf("%032x", m.digestSum(s)) }

func (m *model) digestSum(s int) *big.Int {
	total := new(big.Int)
	add := func(of Slot, b []byte) {
		if s < 0 || Slot(s) == of {
			h := xxh3.Hash128(b).Bytes()
			total.Add(total, new(big.Int).SetBytes(h[:]))
		}
	}
	if s < 0 {
		for _, p := range m.parts {
			add(0, p.image())
			total.Add(total, p.first.digestSum(-1))
		}
	}
	for key, row := range m.rows {
		b := binary.AppendUvarint([]byte{'r'}, uint64(len(key)))
		b = append(b, key...)
		for _, n := range []uint64{uint64(row.Revision), uint64(row.Created), row.Modified} {
			b = binary.BigEndian.AppendUint64(b, n)
		}
		if row.Expires > 0 {
			b[0] = 'x'
			b = binary.BigEndian.AppendUint64(b, row.Expires)
		}
		add(m.slot(key), append(b, row.Value...))
	}
	m.transactionRows(func(kind byte, of Slot, key string, value []byte, since uint64) {
		b := append(binary.AppendUvarint([]byte{kind}, uint64(len(key))), key...)
		b = binary.BigEndian.AppendUint64(append(b, make([]byte, 16)...), since)
		add(of, append(b, value...))
	})
	for _, o := range m.asked {
		add(o.row.Slot, m.operationImage(o))
	}
	return total.Mod(total, new(big.Int).Lsh(big.NewInt(1), 128))
}

func (m *model) operationImage(o modelOperation) []byte {
	c, number := o.request, binary.BigEndian.AppendUint64
	kind := c.Kind
	if kind.isTransaction() {
		kind = CommandTransact
	}
	q := number([]byte{'q', byte(kind), byte(c.Condition)}, uint64(c.Revision))
	q = append(binary.AppendUvarint(q, uint64(len(c.Key))), c.Key...)
	if c.TTL > 0 || c.Step != 0 {
		q = number(number(q, c.TTL), uint64(c.Step))
	}
	request := sha256.Sum256(append(q, c.Value...))
	check := request[:8]
	if c.Number > 0 {
		check = append(number(nil, c.Number)[3:], request[:3]...)
	}
	share := map[string]byte{"single": 0, "batched": 1, "numbered": 2}[kindOf(c)]
	b := number([]byte{'o', byte(o.row.Slot)}, xxh3.HashString(o.key))
	b = append(append(b, check...), share<<6|byte(o.row.Result.Code))
	index, term := o.row.Index, o.row.Term
	if o.row.Result.Code == Incremented {
		index, term = uint64(o.row.Result.Number), 0
	}
	b = number(number(b, uint64(o.row.Result.Revision)), index)
	for _, n := range []uint64{term, o.time / 10_000, o.row.Time / 1000} {
		b = binary.BigEndian.AppendUint32(b, uint32(n))
	}
	return b
}

func (m *model) idempotencyRows(key string) (found []IdempotencyRow) {
	for _, o := range m.asked {
		if o.key == key {
			row := o.row
			switch {
			case row.Result.Code == Incremented:
				row.Index, row.Term = 0, 0
			case row.Index <= m.inherited:
				row.Index, row.Term = 1, 1
			default:
				row.Index -= m.inherited
			}
			found = append(found, row)
		}
	}
	slices.SortFunc(found, func(a, b IdempotencyRow) int { return cmp.Compare(a.Slot, b.Slot) })
	return found
}
