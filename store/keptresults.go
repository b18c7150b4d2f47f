package store

import "encoding/binary"

// KeptResult is the part of an operation's result that the row of a writer keeps, so that a
// repeated transaction can return it. Values that were read are not kept, as they may be large.
type KeptResult struct {
	Code     Code     // for a get: OK if the key was present, and NotFound otherwise
	Revision Revision // 0 unless one shard has all keys of the transaction
	Number   int64    // with Incremented
}

// KeptTransaction is what a repeated transaction with a write id returns.
type KeptTransaction struct {
	Results []KeptResult // one for each operation that was executed
}

// Kept returns the part of the result that is kept, without the revision.
func (o *OperationResult) Kept() KeptResult {
	if o.Code == OK && o.Row == nil { // only a get has the code OK
		return KeptResult{Code: NotFound}
	}
	return KeptResult{Code: o.Code, Number: o.Number}
}

// keptResultsOf returns the results of all operations of a transaction that c has executed, in all
// shards. It returns nil for any other command or result.
func keptResultsOf(c *Command, r *Result) []KeptResult {
	var executed TransactionResult // CommandDecide executes no operation
	if r.Transaction != nil {
		executed = *r.Transaction
	}
	switch r.Code {
	case ExecutedThen:
		return mergeResults(c.Kind, executed.Then, c.Transaction.KnownThen)
	case ExecutedElse:
		return mergeResults(c.Kind, executed.Else, c.Transaction.KnownElse)
	}
	return nil
}

// mergeResults combines the results of the operations that a command has executed with the results
// that the coordinator knew; see Transaction.KnownThen.
func mergeResults(kind CommandKind, executed []OperationResult, known []KeptResult) (kept []KeptResult) {
	if kind == CommandTransact {
		for i := range executed {
			result := executed[i].Kept()
			if result.Revision = executed[i].Revision; executed[i].Row != nil {
				result.Revision = executed[i].Row.Revision
			}
			kept = append(kept, result)
		}
		return kept
	}
	for _, result := range known {
		if result.Code == 0 && len(executed) > 0 {
			result, executed = executed[0].Kept(), executed[1:]
		}
		kept = append(kept, result)
	}
	return kept
}

// maxKeptResultSize is the largest encoding of a KeptResult, in bytes.
const maxKeptResultSize = 1 + 2*binary.MaxVarintLen64

// appendKeptResults appends the code, the revision and the number of each result.
func appendKeptResults(dst []byte, results []KeptResult) []byte {
	for _, r := range results {
		dst = binary.AppendUvarint(append(dst, byte(r.Code)), uint64(r.Revision))
		dst = binary.AppendUvarint(dst, zigzag(r.Number))
	}
	return dst
}

// decodeKeptResults reads results up to the end of c.
func decodeKeptResults(c *cursor) (results []KeptResult) {
	for len(c.b) > 0 && c.err == nil {
		results = append(results,
			KeptResult{Code: Code(c.byte()), Revision: Revision(c.uvarint()), Number: unzigzag(c.uvarint())})
	}
	return results
}
