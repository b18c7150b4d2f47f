package controller

import (
	"slices"
	"sync/atomic"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/replica/raftstore"
	"github.com/kvorum/kvorum/store"
)

// quota refuses writes that do not fit into the memory quota of the node.
type quota struct {
	*env
	fsm      *fsm
	reserved atomic.Uint64 // bytes reserved for writes that were admitted and have not finished
}

// held returns MemoryUsed without the reservations of writes in progress.
func (q *quota) held() uint64 {
	return q.fsm.view().DataBytes() + q.fsm.machine.Restoring()
}

// footprint returns how many bytes of memory a write needs until it finishes: its part of a log
// entry, plus the row that it may add.
func footprint(command *store.Command, encoded int) uint64 {
	n := encoded + raftstore.EntryOverhead
	if addsRow(command) {
		n += len(command.Key) + len(command.Value) + store.RowOverhead
	}
	if command.Transaction != nil {
		n += encoded // a transaction's locks keep copies of its values
	}
	return uint64(n)
}

// addsRow reports whether a write may need memory for a row.
func addsRow(command *store.Command) bool {
	switch command.Kind {
	case store.CommandPut, store.CommandRestore, store.CommandIncrement, store.CommandSetExpiry:
		return true
	case store.CommandTransact, store.CommandPrepare, store.CommandCommit:
		adds := func(c store.Command) bool { return addsRow(&c) }
		return slices.ContainsFunc(command.Transaction.Then, adds) ||
			slices.ContainsFunc(command.Transaction.Else, adds)
	}
	return false
}

// keepsSize reports whether a write needs no additional memory, because it only renews an expiry or
// repeats an earlier write. Such writes must pass even if the quota is used up. Otherwise clients
// could not renew their locks and leases, and a write that was applied could be reported as not
// applied.
func keepsSize(view *store.View, command *store.Command) bool {
	if command.Kind == store.CommandSetExpiry {
		if row, present := view.Get(command.Key); !present || row.Expires > 0 || row.Deadline > 0 {
			return true
		}
	}
	return view.IsRepetition(command)
}

// reserve reserves memory for a write, which release must free later. It refuses a write that may
// add a row and does not fit into the quota. It adds the reservation before it compares, so that
// concurrent writes cannot claim the same space. Deletes are always admitted, because they free
// space.
func (q *quota) reserve(p *Proposal) *Error {
	n := footprint(&p.command, p.size)
	reserved := q.reserved.Add(n)
	if addsRow(&p.command) {
		held := q.held() + q.cfg.MemoryElsewhere()
		if held+reserved > q.cfg.MemoryQuota && !keepsSize(q.fsm.view(), &p.command) {
			q.reserved.Add(-n)
			if held+n <= q.cfg.MemoryQuota {
				q.metrics.refused.Inc()
				return newError(wire.CodeOverloaded,
					"the rest of the memory quota is reserved by writes in progress: slow down and try again")
			}
			return newError(wire.CodeMemoryQuota, "the memory quota is used up: delete keys, raise --memory-quota "+
				"(embedded: Config.MemoryQuota), or add a node; deletes and reads still work")
		}
	}
	p.reserved = n
	return nil
}

// release frees the memory that reserve has reserved for p. Calling it twice is harmless.
func (q *quota) release(p *Proposal) {
	q.reserved.Add(-p.reserved)
	p.reserved = 0
}
