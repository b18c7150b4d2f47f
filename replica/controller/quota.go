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
	reserved atomic.Uint64 // bytes that writes need from their admission to their end
}

// held is MemoryUsed without the writes under way.
func (q *quota) held() uint64 {
	return q.fsm.view().DataBytes() + q.fsm.machine.Restoring()
}

// footprint is what a write needs until it has ended, in bytes: its part of a log entry, and its
// row.
func footprint(command *store.Command, encoded int) uint64 {
	n := encoded + raftstore.EntryOverhead
	if addsRow(command) {
		n += len(command.Key) + len(command.Value) + store.RowOverhead
	}
	if command.Transaction != nil {
		n += encoded // the locks have copies of the values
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
		return slices.ContainsFunc(command.Transaction.Then, adds) || slices.ContainsFunc(command.Transaction.Else, adds)
	}
	return false
}

// keepsSize reports whether a write only renews an expiry, or gets the result of an earlier one. A
// full quota must not end locks, nor report an applied write as not applied.
func keepsSize(view *store.View, command *store.Command) bool {
	if command.Kind == store.CommandSetExpiry {
		if row, present := view.Get(command.Key); !present || row.Expires > 0 || row.Deadline > 0 {
			return true
		}
	}
	return view.IsRepetition(command)
}

// reserve reserves memory for a write; release must follow. It refuses a put that does not fit.
// It adds before it compares, so concurrent writes can not take the same space. Deletes
// always pass, since they make space.
func (q *quota) reserve(p *Proposal) *Error {
	n := footprint(&p.command, p.size)
	reserved := q.reserved.Add(n)
	if addsRow(&p.command) {
		if held := q.held() + q.cfg.MemoryElsewhere(); held+reserved > q.cfg.MemoryQuota && !keepsSize(q.fsm.view(), &p.command) {
			q.reserved.Add(-n)
			if held+n <= q.cfg.MemoryQuota {
				q.metrics.refused.Inc()
				return newError(wire.CodeOverloaded, "writes under way need what is left of the memory quota: slow down and try again")
			}
			return newError(wire.CodeMemoryQuota, "the memory quota is used up: delete keys, raise --memory-quota (embedded: Config.MemoryQuota), or add a node; deletes and reads go on")
		}
	}
	p.reserved = n
	return nil
}

// release returns what reserve took. It may be called again.
func (q *quota) release(p *Proposal) {
	q.reserved.Add(-p.reserved)
	p.reserved = 0
}
