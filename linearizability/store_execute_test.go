package linearizability

import "strings"

// read executes a get or a list.
func (st *testStore) read(a *attempt) {
	a.done, a.outcome = true, Applied
	if a.op.Kind == List {
		a.reply = Output{Result: OK}
		l := *a.op.Listing
		for _, k := range st.keys {
			st.shards[k.shard].sealed = true
			if k.state.present && strings.HasPrefix(k.name, l.Prefix) {
				l.Items = append(l.Items, Item{k.name, k.state.value, k.state.revision})
			}
		}
		a.op.Listing = &l
		return
	}
	s := a.key.state
	if len(a.key.past) > 0 && st.inject(staleRead) {
		s = a.key.past[st.random.IntN(len(a.key.past))]
	}
	a.reply = Output{Result: Absent}
	if s.present {
		a.reply = Output{Result: OK, Value: s.value, Revision: s.revision}
		if st.inject(phantomValue) {
			a.reply.Value = "nobody wrote this"
			if len(st.keys) > 1 {
				a.reply.Value = st.keys[st.random.IntN(len(st.keys))].state.value
			}
		}
		if st.inject(wrongRevision) {
			a.reply.Revision += uint64(1 + st.random.IntN(2))
		}
	}
	shard := &st.shards[a.key.shard]
	shard.sealed = true
	a.receipt = st.receipt(a.key)
}

func (st *testStore) receipt(k *storeKey) *Receipt {
	if !st.receipts {
		return nil
	}
	return &Receipt{
		Shard:       uint32(k.shard),
		Epoch:       1,
		Term:        2,
		Index:       st.shards[k.shard].index,
		Consistency: "linearizable; leader",
	}
}

// write executes a write, once for each idempotency key, and adds a commit.
func (st *testStore) write(a *attempt) {
	k, o := a.key, a.op
	shard := &st.shards[k.shard]
	if shard.sealed || shard.index == 0 || st.random.IntN(2) == 0 {
		shard.index++
		shard.position, shard.sealed = 0, false
	} else {
		shard.position++
	}
	c := Commit{
		Shard:    uint32(k.shard),
		Index:    shard.index,
		Position: shard.position,
		Kind:     o.Kind,
		Key:      o.Key,
		Input:    o.Input,
	}
	first, known := k.first[o.Input.IdempotencyKey]
	known = known && o.Input.IdempotencyKey != ""
	if known && !st.inject(duplicatedWrite) {
		c.Output, c.Replayed = first.Output, true
		a.receipt = st.receipt(k)
		if a.receipt != nil {
			a.receipt.Index = first.Index
		}
	} else {
		c.Output = st.change(a)
		k.first[o.Input.IdempotencyKey] = c
		if !a.done {
			a.receipt = st.receipt(k)
		}
	}
	st.commits = append(st.commits, c)
	if a.done {
		return // delayed: its client has the reply already
	}
	a.done, a.reply, a.outcome = true, c.Output, NotApplied
	if c.Output.Result == OK {
		a.outcome = Applied
	}
	if c.Output.Result == OK && !c.Replayed && st.inject(wrongRevision) {
		a.reply.Revision += uint64(1 + st.random.IntN(2))
	}
	if c.Output.Result == OK && o.Input.IdempotencyKey == "" && st.inject(duplicatedWrite) {
		st.late = append(st.late, &attempt{op: o, key: k, done: true, time: st.now + st.random.Int64N(20)})
	}
}

// change applies a write to the state of its key.
func (st *testStore) change(a *attempt) Output {
	k, o := a.key, a.op
	before := k.state
	compared := before
	if o.Kind == CAS && before != a.seen && st.inject(nonAtomicCAS) {
		compared = a.seen // compared when it was called, set now
	}
	low := *k.revision
	*k.revision += uint64(1 + st.random.IntN(2))
	if a.done && st.defect == reordered {
		*k.revision = max(*k.revision, uint64(a.time)) // the revision in the reply
	}
	after := compared.run(&o, *k.revision-compared.revision)
	if o.Output.Result != OK {
		*k.revision = low
		return o.Output
	}
	lose := (o.Kind != Delete && st.inject(lostWrite)) || (o.Kind == Delete && st.inject(lostDelete))
	if !lose {
		k.past = append(k.past, before)
		k.state = after
	}
	return o.Output
}
