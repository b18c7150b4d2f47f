package model

import (
	"slices"

	"github.com/kvorum/kvorum/store"
)

const writerBytes = 120 // what one writer uses of the capacity Identity.WriterBytes, without kept results

// executeForWriter executes a command with a write id that is not a repetition. Its number must be
// higher than that of the writer's last write, and the write with the number c.After must already
// have been executed.
func (s *Shard) executeForWriter(c *store.Command, execute func(*store.Command) store.Result) store.Result {
	writer, account, lastNumber := c.WriteID.Writer, c.Account, uint64(0)
	last := s.Writers[writer]
	if last != nil {
		account, lastNumber = last.account, last.command.WriteID.Number
	}
	switch {
	case c.WriteID.Number < lastNumber:
		return store.Result{Code: store.WriteIDPassed}
	case c.WriteID.Number == lastNumber:
		return store.Result{Code: store.WriteIDReused}
	case c.After > lastNumber:
		return store.Result{Code: store.WriteIDGap}
	case last == nil && !hasShare(s.Writers, account, writerBytes, s.Identity.WriterBytes, sizeOfWriter):
		return store.Result{Code: store.WritersFull}
	}
	q := s.newRequest(c, execute(c))
	q.account, q.kept = account, keptResults(c, q.result)
	delete(s.Writers, writer)
	if len(q.kept) > 0 && !hasShare(s.Writers, account, sizeOfWriter(q), s.Identity.WriterBytes, sizeOfWriter) {
		q.kept = nil
	}
	s.Writers[writer] = q
	return q.result
}

func sizeOfWriter(q *Request) int { return writerBytes + len(record{}.kept(q.kept)) }

// WriterBytes returns the memory usage that a replica in this state must report for its writers.
func (s *Shard) WriterBytes() (n uint64) {
	for _, q := range s.Writers {
		n += uint64(sizeOfWriter(q))
	}
	return n
}

// keptResults returns what is remembered of the operations of a transaction that c has executed
// with the result r. The results of other shards come with the command. Revisions are remembered
// only if there is no other shard.
func keptResults(c *store.Command, r store.Result) (kept []store.KeptResult) {
	var own []store.OperationResult
	if done := r.Transaction; done != nil {
		own = slices.Concat(done.Then, done.Else) // only one of the two lists was executed
	}
	switch {
	case r.Code != store.ExecutedThen && r.Code != store.ExecutedElse:
		return nil
	case c.Kind == store.CommandTransact:
		kept = make([]store.KeptResult, len(own))
	case r.Code == store.ExecutedThen:
		kept = append(kept, c.Transaction.KnownThen...)
	default:
		kept = append(kept, c.Transaction.KnownElse...)
	}
	for i := range kept {
		if kept[i].Code != 0 || len(own) == 0 {
			continue
		}
		o := own[0]
		own, kept[i] = own[1:], store.KeptResult{Code: o.Code, Number: o.Number, Revision: o.Revision}
		if o.Row != nil {
			kept[i].Revision = o.Row.Revision
		} else if o.Code == store.OK {
			kept[i].Code = store.NotFound
		}
		if c.Kind != store.CommandTransact {
			kept[i].Revision = 0
		}
	}
	return kept
}
