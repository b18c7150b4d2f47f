package shardrouter_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/shardrouter"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// machineShard is a fake node that carries out the steps of transactions by a state machine.
type machineShard struct {
	node *fakeNode
	// Called before and after each step. If one panics, the reply is lost.
	before, after func(store.Command)

	mu      sync.Mutex
	machine *store.StateMachine
	index   uint64
	now     uint64 // time of the next entry, ms
	// takesCommit: it says so in its replies. Otherwise it answers as an older release does.
	takesCommit atomic.Bool
}

func (s *machineShard) apply(c store.Command) store.Result {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.index++
	results, err := s.machine.Apply(s.index, 1, store.AppendEntry(nil, store.Entry{Stopwatch: store.Reading{Term: 1, Elapsed: s.now}, Commands: []store.Command{c}}))
	if err != nil {
		panic(err) // the router sent what no machine accepts
	}
	return results[0]
}

func (s *machineShard) serve(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	entry, err := store.DecodeEntry(body)
	if err != nil || r.URL.Path != replica.PathTransaction {
		refuse(wire.CodeNotReady, "")(w, r)
		return
	}
	if entry.Commands[0].Kind == store.CommandCommit && !s.takesCommit.Load() {
		refuse(wire.CodeInvalidRequest, "")(w, r)
		return
	}
	s.before(entry.Commands[0])
	step := replica.TransactionStep{Result: s.apply(entry.Commands[0])}
	step.Receipt = kv.Receipt{Shard: store.Shard(s.node.shard), Index: s.machine.View().Index()}
	if s.takesCommit.Load() {
		step.CommitDeadline = s.machine.View().CommitDeadline()
	}
	s.after(entry.Commands[0])
	_ = json.NewEncoder(w).Encode(step)
}

// end does what others do when they meet an old lock of a transaction over "b" and "a", whose home
// is the first shard: they ask for the decision, and finish both keys.
func end(shards [2]*machineShard, id store.TransactionID) {
	home, of := []byte("b"), store.Transaction{ID: id, Decision: store.Abort}
	if shards[0].apply(store.Command{Kind: store.CommandDecide, Key: home, Transaction: &of}).Code == store.ExecutedThen {
		of.Decision = store.ExecuteThen
	}
	for i, key := range []string{"b", "a"} {
		of.Keys = [][]byte{[]byte(key)}
		shards[i].apply(store.Command{Kind: store.CommandFinish, Key: home, Transaction: &of})
	}
}

func forget(shards [2]*machineShard, id store.TransactionID) {
	shards[0].apply(store.Command{Kind: store.CommandForget, Key: []byte("b"), Transaction: &store.Transaction{ID: id}})
}

const incrementBoth = `{"then":[{"op":"increment","key":"b"},{"op":"increment","key":"a"}]}`

func (s *machineShard) value(key string) string {
	row, _ := s.machine.View().Get([]byte(key))
	return string(row.Value)
}

// runMachineShards runs a router of two such shards. Keys that end in b are in the first one, those
// that end in a in the second.
func runMachineShards(t *testing.T) (shards [2]*machineShard, base string) {
	members := map[uint32][]wire.Member{}
	for i := range shards {
		s := &machineShard{node: newFakeNode(t, fmt.Sprintf("s%dn0", i), uint32(i)), machine: store.New(), before: func(store.Command) {}, after: func(store.Command) {}}
		s.apply(store.Command{Kind: store.CommandInit, Identity: &store.Identity{Cluster: "fake", Shard: store.Shard(i), ShardCount: 2, SlotFunction: store.LastByte, IdempotencyBytes: 1 << 20}})
		shards[i], members[uint32(i)] = s, []wire.Member{member(s.node)}
	}
	for _, s := range shards {
		s.node.set(func() {
			s.node.role, s.node.key, s.node.table, s.node.other = "leader", s.node.accept, fakeTable(4, half, members), map[string]http.HandlerFunc{replica.PathTransaction: s.serve}
		})
	}
	base = runRouter(t, shardrouter.Config{Seeds: []string{shards[0].node.address}, LeaderWait: 5 * time.Second})
	eventually(t, "the table is known", func() error {
		if r, err := writeThrough(t, base, "/v1/kv/a"); err != nil || r.status != http.StatusOK {
			return fmt.Errorf("%d %v", r.status, err)
		}
		return nil
	})
	return shards, base
}

// TestTransactionRunsOnceWhateverOthersDo: others end a transaction whose locks are old, while its
// router still works on it.
func TestTransactionRunsOnceWhateverOthersDo(t *testing.T) {
	for name, c := range map[string]struct {
		step        store.CommandKind // at the home shard, whose reply is lost
		isBefore    bool              // it is not lost, but late: the others come first
		ends        bool              // others end the transaction
		isForgotten bool              // and forget it
		status      int
	}{
		"late lock, aborted":     {store.CommandPrepare, true, true, false, 200},
		"locked":                 {store.CommandPrepare, false, false, false, 200},
		"locked, aborted":        {store.CommandPrepare, false, true, false, 200},
		"locked, forgotten":      {store.CommandPrepare, false, true, true, 200},
		"late decision, aborted": {store.CommandDecide, true, true, false, 200},
		"late, forgotten":        {store.CommandDecide, true, true, true, 200},
		"decided":                {store.CommandDecide, false, false, false, 200},
		"decided, finished":      {store.CommandDecide, false, true, false, 200},
		"decided, forgotten":     {store.CommandDecide, false, true, true, 504}, // nobody knows any more what was decided
	} {
		memnet.Run(t, name, func(t *testing.T) {
			shards, base := runMachineShards(t)
			var once, onceLocked sync.Once
			locked := make(chan struct{}) // closed when the other shard has locked its key
			shards[1].after = func(store.Command) { onceLocked.Do(func() { close(locked) }) }
			others := func(step store.Command) {
				if step.Kind != c.step {
					return
				}
				once.Do(func() {
					<-locked
					if c.ends {
						end(shards, step.Transaction.ID)
					}
					if c.isForgotten {
						forget(shards, step.Transaction.ID)
					}
					if !c.isBefore {
						panic(http.ErrAbortHandler)
					}
				})
			}
			if c.isBefore {
				shards[0].before = others
			} else {
				shards[0].after = others
			}
			r, err := (&cluster{}).try(request{method: "POST", base: base, path: "/v1/txn", body: []byte(incrementBoth)})
			if err != nil || r.status != c.status {
				t.Errorf("%d %s, %v; want %d", r.status, r.body, err, c.status)
			}
			if r.status == http.StatusOK && strings.Count(string(r.body), `"value":"1"`) != 2 {
				t.Errorf("the reply is %s", r.body)
			}
			for i, key := range []string{"b", "a"} {
				if got := shards[i].value(key); got != "1" {
					t.Errorf("%s is %q after one transaction, want 1", key, got)
				}
			}
		})
	}
}

// TestDecisionIsKeptWhileKeysAreLocked: one shard does not finish its key. Whoever meets the lock
// must be able to ask what was decided.
func TestDecisionIsKeptWhileKeysAreLocked(t *testing.T) {
	memnet.Test(t, testDecisionIsKeptWhileKeysAreLocked)
}

func testDecisionIsKeptWhileKeysAreLocked(t *testing.T) {
	shards, base := runMachineShards(t)
	var once sync.Once
	unfinished, forgotten := make(chan store.TransactionID, 1), make(chan store.TransactionID, 10)
	shards[1].before = func(step store.Command) {
		if step.Kind == store.CommandFinish {
			once.Do(func() {
				unfinished <- step.Transaction.ID
				panic(http.ErrAbortHandler)
			})
		}
	}
	shards[0].after = func(step store.Command) {
		if step.Kind == store.CommandForget {
			forgotten <- step.Transaction.ID
		}
	}
	for _, keys := range []string{incrementBoth, strings.NewReplacer(`"b"`, `"other-b"`, `"a"`, `"other-a"`).Replace(incrementBoth)} {
		r, err := (&cluster{}).try(request{method: "POST", base: base, path: "/v1/txn", body: []byte(keys)})
		if err != nil || r.status != http.StatusOK {
			t.Fatalf("%d %s, %v", r.status, r.body, err)
		}
		if session := r.header.Get(wire.HeaderSession); !strings.Contains(session, "0:") || !strings.Contains(session, "1:") {
			t.Errorf("a read after the session %s need not see all of the transaction", session)
		}
	}
	if <-forgotten == <-unfinished {
		t.Error("the decision is gone, and a key is still locked")
	}
}
