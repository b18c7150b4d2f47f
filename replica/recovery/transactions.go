package recovery

import (
	"bytes"
	"slices"

	"github.com/kvorum/kvorum/store"
)

// openTransaction is an unfinished transaction: at least one of its locks, or its decision, still
// exists.
type openTransaction struct {
	id       store.TransactionID
	decision store.Decision
	keys     [][]byte // all keys that are known to belong to the transaction
	locked   [][]byte
}

// openTransactions returns the open transactions in a fixed order.
func (s *sources) openTransactions() (all []*openTransaction) {
	byID := map[store.TransactionID]*openTransaction{}
	find := func(id store.TransactionID) *openTransaction {
		if byID[id] == nil {
			byID[id] = &openTransaction{id: id, decision: store.Abort}
			all = append(all, byID[id])
		}
		return byID[id]
	}
	for _, c := range s.copies() {
		view := c.machine.View()
		for _, lock := range view.Locks() {
			if s.of(lock.Key) == c {
				t := find(lock.ID)
				t.keys, t.locked = append(t.keys, lock.Primary, lock.Key), append(t.locked, lock.Key)
			}
		}
		for _, decided := range view.Decided() {
			if s.of(decided.Primary) == c {
				t := find(decided.ID)
				t.keys, t.decision = append(t.keys, decided.Keys...), decided.Decision
			}
		}
	}
	return all
}

// settle finishes all open transactions. It returns the keys of each transaction that may have been
// applied only in part (rule 5 in doc.go).
func (s *sources) settle() (uncertain [][][]byte, err error) {
	commands := map[*shardCopy][]store.Command{}
	for _, t := range s.openTransactions() {
		for _, key := range t.locked {
			c := s.of(key)
			finish := &store.Transaction{ID: t.id, Decision: t.decision, Keys: [][]byte{key}}
			commands[c] = append(commands[c], store.Command{Kind: store.CommandFinish, Key: key, Transaction: finish})
		}
		if slices.ContainsFunc(t.keys, func(key []byte) bool {
			c := s.of(key)
			return c == nil || !c.isCurrent
		}) {
			slices.SortFunc(t.keys, bytes.Compare)
			uncertain = append(uncertain, slices.CompactFunc(t.keys, bytes.Equal))
		}
	}
	for c, finishes := range commands {
		if _, err := c.machine.Apply(c.end.index+1, c.end.term,
			store.AppendEntry(nil, store.Entry{Commands: finishes})); err != nil {
			return nil, err
		}
	}
	return uncertain, nil
}
