package store

import (
	"fmt"
	"testing"
)

// TestTransactionReadsAreBounded: a transaction that reads too much changes and locks nothing.
func TestTransactionReadsAreBounded(t *testing.T) {
	m := started(t, identity(LastByte))
	var gets []Command
	for i := range 5 {
		key := fmt.Sprint(i, "a")
		do(t, m, 1, put(key, string(make([]byte, 1<<20))))
		gets = append(gets, Command{Kind: CommandGet, Key: []byte(key)})
	}
	for name, test := range map[string]struct {
		reads int
		want  Code
	}{"as much as is allowed": {4, ExecutedThen}, "more": {5, ReadsTooMuch}} {
		list := append([]Command{put("written"+name+"a", "x")}, gets[:test.reads]...)
		r := do(t, m, 1, Command{Kind: CommandTransact, Key: list[0].Key, Transaction: &Transaction{Then: list}})
		if r[0].Code != test.want {
			t.Errorf("%s: %s, want %s", name, r[0].Code, test.want)
		}
		if _, has := m.View().Get(list[0].Key); has != (test.want == ExecutedThen) {
			t.Errorf("%s: it has written: %t", name, has)
		}
	}
	tooMuch := Transaction{ID: TransactionID{1}, Else: gets, Keys: [][]byte{gets[0].Key}}
	r := do(t, m, 1, Command{Kind: CommandPrepare, Key: gets[0].Key, Transaction: &tooMuch})
	if r[0].Code != ReadsTooMuch || m.View().HasLocks() {
		t.Errorf("%s, it has locks: %t", r[0].Code, m.View().HasLocks())
	}
}

// TestTransactionInOneShardPassesNoLock, whatever its id is. If it gave a locked row an expiry, the
// row would expire on some replicas, but not on those that have read a snapshot.
func TestTransactionInOneShardPassesNoLock(t *testing.T) {
	m, id, key := New(), identity(Hash), []byte("0a")
	put := &Transaction{Then: []Command{{Kind: CommandPut, Key: key, TTL: 1}}}
	prepare := Command{Kind: CommandPrepare, Key: key, Transaction: put}
	transact := Command{Kind: CommandTransact, Key: key, Transaction: put}
	results, err := m.Apply(1, 1, AppendEntry(nil, Entry{
		Commands: []Command{{Kind: CommandInit, Identity: &id}, prepare, transact},
	}))
	if err != nil || results[1].Code != OK || results[2].Code != Locked {
		t.Errorf("%+v, %v; want the second transaction refused", results, err)
	}
	if !m.View().Blocks(&transact) || m.View().Blocks(&prepare) {
		t.Error("the view disagrees with the machine")
	}
}
