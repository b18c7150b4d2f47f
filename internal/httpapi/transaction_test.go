package httpapi_test

import (
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/store"
)

func (c *cluster) transact(t *testing.T, base, body string, header ...string) (reply, wire.TransactionReply) {
	t.Helper()
	q := request{method: http.MethodPost, base: base, path: "/v1/txn", body: []byte(body), header: map[string]string{}}
	for i := 0; i < len(header); i += 2 {
		q.header[header[i]] = header[i+1]
	}
	r, err := c.try(q)
	if err != nil {
		t.Fatal(err)
	}
	var done wire.TransactionReply
	if r.status == http.StatusOK {
		if err := json.Unmarshal(r.body, &done); err != nil {
			t.Fatalf("%s: %v", r.body, err)
		}
	}
	return r, done
}

// TestTransaction does the same with keys of one shard and of several.
func TestTransaction(t *testing.T) {
	c := sharedCluster(t)
	for name, keys := range map[string][3]string{
		"one shard":    {"one-1a", "one-2a", "one-3a"},
		"three shards": {"all-a", "all-b", "all-c"},
	} {
		t.Run(name, func(t *testing.T) {
			a, b, d := keys[0], keys[1], keys[2]
			replace := strings.NewReplacer("A", a, "B", b, "D", d)
			for i, step := range []struct {
				body      string
				status    int
				succeeded bool
				results   string // status and value of each
			}{
				{
					`{"then":[{"op":"put","key":"A","value":"10"},{"op":"put","key":"B","value":"0"}]}`,
					200,
					true,
					"201 201",
				},
				{
					`{"compare":[{"key":"A","value":"10"},{"key":"D","absent":true}],"then":[{"op":"increment",` +
						`"key":"A","by":-3},{"op":"increment","key":"B","by":3},{"op":"get","key":"D"}]}`,
					200,
					true,
					"200 7 200 3 404",
				},
				{
					`{"compare":[{"key":"A","value":"10"}],"then":[{"op":"delete","key":"A"}],"else":[{"op":"get",` +
						`"key":"A"},{"op":"get","key":"B"}]}`,
					200,
					false,
					"200 7 200 3",
				},
				{
					`{"compare":[{"key":"A","value":"7"},{"key":"B","value":"4"}],"then":[{"op":"delete","key":"A"}],` +
						`"else":[{"op":"get","key":"B"}]}`,
					200,
					false,
					"200 3",
				},
				{
					`{"compare":[{"key":"A","value":"7"},{"key":"B","present":true}],"then":[{"op":"put","key":"D",` +
						`"value":"x"},{"op":"delete","key":"B"}]}`,
					200,
					true,
					"201 204",
				},
				// D is no number
				{`{"then":[{"op":"put","key":"A","value":"changed"},{"op":"increment","key":"D"}]}`, 409, false, ""},
				{
					`{"compare":[{"key":"A","value":"7"}],"then":[{"op":"get","key":"A"},{"op":"get","key":"B"},` +
						`{"op":"get","key":"D"}]}`,
					200,
					true,
					"200 7 404 200 x",
				},
			} {
				r, done := c.transact(t, c.bases()[i%len(c.bases())], replace.Replace(step.body))
				var results []string
				for _, o := range done.Results {
					results = append(results, strconv.Itoa(o.Status))
					if o.HasValue {
						results = append(results, string(o.Value))
					}
				}
				if r.status != step.status || done.Succeeded != step.succeeded ||
					strings.Join(results, " ") != step.results {
					t.Fatalf("step %d: %d %s", i, r.status, r.body)
				}
			}
		})
	}
}

// TestTransactionRunsOnceUnderItsKey, whatever was written since.
func TestTransactionRunsOnceUnderItsKey(t *testing.T) {
	c := sharedCluster(t)
	for name, keys := range map[string]string{"one shard": "once1a once2a", "two shards": "once-a once-b"} {
		a, b, _ := strings.Cut(keys, " ")
		body := fmt.Sprintf(`{"then":[{"op":"increment","key":"%s"},{"op":"increment","key":"%s"}]}`, a, b)
		for i := range 3 {
			r, done := c.transact(t, c.front(), body, "Idempotency-Key", "txn-"+a)
			if r.status != 200 || !done.Succeeded || done.Replayed != (i > 0) {
				t.Fatalf("%s: attempt %d: %d %s", name, i, r.status, r.body)
			}
		}
		for _, key := range []string{a, b} {
			if got := string(c.get(t, c.front(), key).body); got != "1" {
				t.Errorf("%s: %s is %s after one transaction", name, key, got)
			}
		}
		r, _ := c.transact(t, c.front(), strings.Replace(body, "}", `,"by":5}`, 1), "Idempotency-Key", "txn-"+a)
		if r.status != http.StatusUnprocessableEntity {
			t.Errorf("%s: another transaction under the same key: %d %s", name, r.status, r.body)
		}
	}
}

// TestLockOfFailedNodeIsEnded: nobody waits long for a transaction whose node has failed, before or
// after the decision. The client may have got its reply, so bounded reads have
// to wait, too.
func TestLockOfFailedNodeIsEnded(t *testing.T) { memnet.Test(t, testLockOfFailedNodeIsEnded) }

func testLockOfFailedNodeIsEnded(t *testing.T) {
	c := memoryCluster(t, 3, 3)
	for decision, want := range map[store.Decision]string{store.Undecided: "old", store.ExecuteThen: "new"} {
		a, b := fmt.Sprintf("dead%d-a", decision), fmt.Sprintf("dead%d-b", decision)
		c.put(t, c.front(), a, "old")
		c.put(t, c.front(), b, "old")
		txn := store.Transaction{ID: store.TransactionID{0, 1, byte(decision)}}
		step := func(kind store.CommandKind, at string, txn store.Transaction) {
			leader := c.leader(t, wire.Shard(at[len(at)-1])%3)
			_, err := leader.Replicas().All()[0].Propose(t.Context(), store.Command{
				Kind:        kind,
				Key:         []byte(a),
				Transaction: &txn,
			}, kv.FailAtLocks)
			if err != nil {
				t.Fatal(err)
			}
		}
		for _, key := range []string{a, b} {
			part := txn
			part.Then = []store.Command{{Kind: store.CommandPut, Key: []byte(key), Value: []byte("new")}}
			if key == a {
				part.Keys = [][]byte{[]byte(a), []byte(b)}
			}
			step(store.CommandPrepare, key, part)
		}
		if txn.Decision = decision; decision != store.Undecided {
			step(store.CommandDecide, a, txn)
		}
		start := time.Now()
		var reading sync.WaitGroup
		for _, q := range []request{
			{path: keyPath(a)}, {path: keyPath(b)}, {path: keyPath(b) + "?consistency=bounded&max_stale=1ms"},
		} {
			reading.Go(func() {
				q.method, q.base = "GET", c.front()
				r, err := c.try(q)
				if err != nil || string(r.body) != want {
					t.Errorf("decision %d: %s %v is %d %q, want %q (%v)",
						decision, q.path, q.header, r.status, r.body, want, err)
				}
			})
		}
		reading.Wait()
		if waited := time.Since(start); waited > 2*time.Second { // virtual time
			t.Errorf("decision %d: reads waited for %v", decision, waited)
		}
	}
}

// TestBatchWaitsForTransaction, as single writes do.
func TestBatchWaitsForTransaction(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := memoryCluster(t, 3, 3)
		key := []byte("batch-locked-b")
		locked := store.Transaction{
			ID:   store.TransactionID{2},
			Then: []store.Command{{Kind: store.CommandGet, Key: key}},
			Keys: [][]byte{key},
		}
		_, err := c.leader(t, 'b'%3).Replicas().All()[0].Propose(t.Context(), store.Command{
			Kind:        store.CommandPrepare,
			Key:         key,
			Transaction: &locked,
		}, kv.FailAtLocks)
		if err != nil {
			t.Fatal(err)
		}
		results := c.batch(t, c.front(), []wire.BatchOperation{
			{Op: "put", Key: key, Value: []byte("1")},
			{Op: "increment", Key: []byte("batch-free-b"), By: 1},
		})
		for _, r := range results {
			if r.Outcome != wire.Applied {
				t.Errorf("%+v", r)
			}
		}
	})
}

// TestTransfersKeepTheTotal: clients move money between accounts in different shards, while leaders
// change and a shard splits. Every transaction that reads all accounts must see the same total.
func TestTransfersKeepTheTotal(t *testing.T) {
	t.Parallel()
	c := ownCluster(t, 2, 3)
	const accounts, clients, transfers, start = 6, 4, 40, 100
	var reads []string
	for i := range accounts {
		c.put(t, c.front(), fmt.Sprint("account", i), strconv.Itoa(start))
		reads = append(reads, fmt.Sprintf(`{"op":"get","key":"account%d"}`, i))
	}
	total := func() (sum, status int) {
		r, done := c.transact(t, c.front(), `{"then":[`+strings.Join(reads, ",")+`]}`)
		for _, o := range done.Results {
			n, _ := strconv.Atoi(string(o.Value))
			sum += n
		}
		return sum, r.status
	}
	var running sync.WaitGroup
	for client := range clients {
		random := rand.New(rand.NewPCG(1, uint64(client)))
		running.Go(func() {
			for done := 0; done < transfers; {
				from, to := random.IntN(accounts), random.IntN(accounts)
				if from == to {
					continue
				}
				body := fmt.Sprintf(
					`{"then":[{"op":"increment","key":"account%d","by":-1},{"op":"increment","key":"account%d"}]}`,
					from, to)
				switch r, _ := c.transact(t, c.bases()[random.IntN(len(c.bases()))], body); r.status {
				case http.StatusOK, http.StatusGatewayTimeout:
					done++
				case http.StatusServiceUnavailable, http.StatusConflict: // not applied
				default:
					t.Errorf("%d %s", r.status, r.body)
					return
				}
			}
		})
	}
	ended := make(chan struct{})
	go func() {
		running.Wait()
		close(ended)
	}()
	seen := 0
	for step := 0; ; step++ {
		if step == 5 || step == 15 {
			c.transferAll(t)
		}
		if step == 10 {
			r := c.do(t, request{method: http.MethodPost, base: c.front(), path: "/v1/cluster/shards/0/split"})
			if r.status != http.StatusOK {
				t.Fatalf("split: %d %s", r.status, r.body)
			}
		}
		if sum, status := total(); status == http.StatusOK {
			if seen++; sum != accounts*start {
				t.Fatalf("the total is %d, want %d", sum, accounts*start)
			}
		}
		select {
		case <-ended:
			if step > 20 {
				t.Logf("%d totals were right", seen)
				return
			}
		default:
		}
	}
}

func TestMisspelledTransactionIsRefused(t *testing.T) {
	c := sharedCluster(t)
	const condition, put = `[{"key":"typo","present":true}]`, `[{"op":"put","key":"typo","value":"x"}]`
	for _, body := range []string{
		`{"if":` + condition + `,"then":` + put + `}`,
		`{"compare":` + condition + `,"compare":[],"then":` + put + `}`,
		`{"compare":null,"then":` + put + `}`,
	} {
		if r, _ := c.transact(t, c.front(), body); r.status != http.StatusBadRequest {
			t.Errorf("%s: %d %s", body, r.status, r.body)
		}
	}
}

// TestOperationSaysWhetherTransactionSucceeded: both branches count as applied.
func TestOperationSaysWhetherTransactionSucceeded(t *testing.T) {
	c := sharedCluster(t)
	for _, other := range []string{"branch2a", "branchb"} { // in the same shard, and in another
		for condition, want := range map[string]string{"absent": `"succeeded":true`, "present": `"succeeded":false`} {
			id := "branch-" + condition + other
			c.transact(t, c.front(), `{"compare":[{"key":"branch1a","`+condition+`":true}],"then":[{"op":"put","key":"`+
				other+`","value":"x"}]}`, "Idempotency-Key", id)
			r := c.do(t, request{method: "GET", base: c.front(), path: "/v1/operations/" + id})
			if !strings.Contains(string(r.body), want) {
				t.Errorf("%s: %d %s", id, r.status, r.body)
			}
		}
	}
}

const (
	pathTransaction = "/v1/shard/transaction"
	incrementBoth   = `{"then":[{"op":"increment","key":"b"},{"op":"increment","key":"a"}]}`
)

func TestCommitTakesOneEntry(t *testing.T) { memnet.Test(t, testCommitTakesOneEntry) }

func testCommitTakesOneEntry(t *testing.T) {
	c := memoryCluster(t, 2, 3)
	primary := c.leader(t, 'b'%2).Replicas().All()[0]
	eventually(t, "a transaction to take one entry in its primary shard", func() error {
		before := primary.Controller().View().Index()
		if r, _ := c.transact(t, c.front(), incrementBoth); r.status != http.StatusOK {
			t.Fatalf("%d %s", r.status, r.body)
		}
		if entries := primary.Controller().View().Index() - before; entries != 1 {
			return fmt.Errorf("it took %d", entries)
		}
		return nil
	})
}

// TestStepWithWrongNumberOfResultsIsUnknown: a node also finishes transactions outside of any
// request, where a panic would end the process.
func TestStepWithWrongNumberOfResultsIsUnknown(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		f := newFakeCluster(t, 1, nil)
		f.lead(0)
		n := f.nodes[0]
		n.set(func() {
			n.other = map[string]http.HandlerFunc{pathTransaction: func(w http.ResponseWriter, _ *http.Request) {
				_, _ = io.WriteString(w, `{"result":{"Code":1,"Transaction":{"Decision":1,"Then":[{},{}]}}}`)
			}}
		})
		r, err := (&cluster{}).try(request{
			method: "POST",
			base:   f.server.URL,
			path:   "/v1/txn",
			body:   []byte(`{"then":[{"op":"delete","key":"k"}]}`),
		})
		if err != nil {
			t.Fatal(err)
		}
		wantStatus(t, r, http.StatusGatewayTimeout, wire.Unknown)
	})
}
