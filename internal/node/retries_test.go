package node_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/lease"
	"github.com/kvorum/kvorum/client/lock"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// secretOf creates a token that may write all keys.
func (c *cluster) secretOf(name string) string {
	c.t.Helper()
	token, err := c.client.CreateToken(c.t.Context(), name, wire.Permissions{Write: []string{""}})
	c.must(err)
	return token.Secret
}

// sendTo makes one request without TLS and without the retries of a client. It returns the body of
// the reply.
func (c *cluster) sendTo(address, method, path, body string, header http.Header) string {
	c.t.Helper()
	request, err := http.NewRequestWithContext(c.t.Context(), method, "http://"+address+path, strings.NewReader(body))
	c.must(err)
	request.Header = header
	dial := func(ctx context.Context, _, address string) (net.Conn, error) { return c.Dial(ctx, address) }
	transport := http.Transport{DisableKeepAlives: true, DialContext: dial}
	response, err := transport.RoundTrip(request)
	c.must(err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	c.must(err)
	return string(text)
}

// The requests go to a router, so the account of the token has to reach the leader of each shard.
func TestFloodOfRetriesHarmsOnlyItsOwnToken(t *testing.T) {
	transaction := `{"then":[{"op":"put","key":"a","value":""},{"op":"put","key":"b","value":""}]}`
	for _, memory := range []struct {
		header, field, finding string
		code                   wire.Code
		name                   func(n int) string
	}{
		{
			wire.HeaderWriteID, "write_id", "writers/greedy", wire.CodeTooManyWriters,
			func(n int) string { return wire.WriteID{Writer: uint64(n), Number: 1}.String() },
		},
		{
			wire.HeaderIdempotencyKey, "idempotency_key", "idempotency-keys/greedy", wire.CodeIdempotencyFull,
			func(n int) string { return fmt.Sprint("key-", n) },
		},
	} {
		line := `{"op":"put","key":"a","value":"","` + memory.field + `":"NAME"}`
		for _, call := range [][3]string{
			{"PUT", "/v1/kv/a", ""},
			{"POST", "/v1/txn", transaction},
			{"POST", "/v1/batch", line},
			{"POST", "/v1/batch?auto=true", line},
		} {
			memnet.Run(t, memory.field+" "+call[1], func(t *testing.T) {
				c := newCluster(t, inMemory(1, node.Config{
					Security:         withSecrets(access.NewSecret()),
					IdempotencyBytes: 16 << 10,
				}))
				greedy, modest, router := c.secretOf("greedy"), c.secretOf("modest"), c.AddReadyRouter()
				sent := 0
				send := func(token string) string {
					sent++
					header := http.Header{"Authorization": {"Bearer " + token}}
					if call[2] != line {
						header.Set(memory.header, memory.name(sent))
					}
					body := strings.Replace(call[2], "NAME", memory.name(sent), 1)
					return c.sendTo(router.APIAddress(), call[0], call[1], body, header)
				}
				for !strings.Contains(send(greedy), string(memory.code)) {
					if sent > 100 {
						t.Fatal("the flood is never refused")
					}
				}
				for range 5 {
					if reply := send(modest); strings.Contains(reply, "problem") {
						t.Fatalf("the other token got %s", reply)
					}
				}
				if reply := send(greedy); !strings.Contains(reply, `"outcome":"unknown"`) {
					t.Errorf("a write that may be a repetition got %s", reply)
				}
				if text := c.finding(memory.finding); !strings.Contains(text, `"greedy"`) {
					t.Errorf("the status says %q", text)
				}
				time.Sleep(wire.IdempotencyKeyLifetime + time.Minute)
				if reply := send(greedy); strings.Contains(reply, "problem") || c.finding(memory.finding) != "" {
					t.Errorf("after the lifetime: %s, and the status says %q", reply, c.finding(memory.finding))
				}
			})
		}
	}
}

// The keys "a" and "b" are in different shards, and "a" is the primary key of the transaction.
func TestTransactionNeedsMemoryForItsResultOnlyInOneShard(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newCluster(t, inMemory(1, node.Config{IdempotencyBytes: 16 << 10}))
		sent := 0
		send := func(method, path, body string) string {
			sent++
			header := http.Header{wire.HeaderIdempotencyKey: {fmt.Sprint("key-", sent)}}
			return c.sendTo(c.Nodes[0].APIAddress(), method, path, body, header)
		}
		for !strings.Contains(send("PUT", "/v1/kv/b", ""), string(wire.CodeIdempotencyFull)) {
			if sent > 1000 {
				t.Fatal("the puts are never refused")
			}
		}
		transaction := `{"then":[{"op":"put","key":"a","value":""},{"op":"put","key":"b","value":""}]}`
		if reply := send("POST", "/v1/txn", transaction); strings.Contains(reply, "problem") {
			t.Errorf("the transaction got %s", reply)
		}
	})
}

func TestClientsGoOnWhenThereIsNoMemoryForWriters(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newCluster(t, inMemory(1, node.Config{IdempotencyBytes: 16 << 10}))
		ctx, begun := t.Context(), time.Now()
		var operations []client.Op
		for i := range 1000 {
			operations = append(operations, client.OpIncrement(fmt.Sprint("n", i), 1))
		}
		results, err := c.client.Batch(ctx, operations)
		c.must(err)
		for _, result := range results {
			if sum, err := result.Sum(); sum != 1 {
				t.Fatalf("%s has the sum %d: %v", result.Key, sum, err)
			}
		}
		done, err := c.client.Transact(ctx, client.Transaction{Then: operations[:4]})
		c.must(err)
		if sum, err := done.Results[3].Sum(); sum != 2 {
			t.Errorf("the transaction has the sum %d: %v", sum, err)
		}
		held, err := lock.Acquire(ctx, c.client, "report", lock.Options{})
		c.must(err)
		c.must(held.Release(ctx))
		granted, err := lease.Grant(ctx, c.client, "worker:", time.Minute)
		c.must(err)
		c.must(granted.Put(ctx, "worker:1", nil))
		c.must(granted.KeepAlive(ctx))
		if took := time.Since(begun); took > 5*time.Second {
			t.Errorf("the calls took %v", took)
		}
	})
}

// Each process that writes once leaves a writer behind. All of them write the same key here.
func TestLargestDefaultMemoryHoldsTheWritersOfManyProcesses(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newCluster(t, inMemory(1, node.Config{ShardCount: 3, IdempotencyBytes: node.MaxIdempotencyBytes}))
		const processes = 100_000
		var last client.Result
		for range processes / wire.MaxBatchOperations {
			operations := make([]client.Op, wire.MaxBatchOperations)
			for i := range operations {
				id := client.NextWriteID(wire.WriteID{})
				operations[i] = client.OpIncrement("n", 1, client.WriteID(id))
			}
			results, err := c.client.Batch(t.Context(), operations)
			c.must(err)
			last = results[len(results)-1]
		}
		if sum, err := last.Sum(); sum != processes {
			t.Errorf("the last increment got %d: %v", sum, err)
		}
	})
}

func TestRepeatedTransactionReturnsItsSums(t *testing.T) {
	for _, branch := range []struct{ name, comparison, succeeded string }{
		{"then", `"less":9`, "true"},
		{"else", `"less":0`, "false"},
	} {
		memnet.Run(t, branch.name, func(t *testing.T) {
			c := newCluster(t, inMemory(1, node.Config{}))
			router := c.AddReadyRouter()
			// The first transaction across shards uses two-phase commit, and the second one
			// last-agent commit. The keys a and c are in one shard, and b is in the other.
			for i, test := range []struct{ other, want string }{
				{"b", `"outcome":"applied","value":"5"}`},
				{"b", `"outcome":"applied","value":"10"}`},
				{"c", `"outcome":"applied","revision":4,"value":"5"}`},
			} {
				header := http.Header{wire.HeaderWriteID: {wire.WriteID{Writer: 1, Number: uint64(i + 1)}.String()}}
				send := func(body string) string {
					return c.sendTo(router.APIAddress(), "POST", "/v1/txn", body, header)
				}
				body := `{"compare":[{"key":"a",` + branch.comparison + `}],"` + branch.name +
					`":[{"op":"increment","key":"a"},{"op":"increment","key":"` + test.other + `","by":5}]}`
				send(body)
				// Another program may write the same transaction differently.
				again := send(" " + strings.Replace(body, `"key":"a"}`, `"by":1,"key":"a"}`, 1))
				for _, want := range []string{
					`"succeeded":` + branch.succeeded, `"replayed":true`,
					fmt.Sprintf(`"value":"%d"},{"index":1`, i+1), test.want,
				} {
					if !strings.Contains(again, want) {
						t.Errorf("the repetition of transaction %d lacks %s: %s", i, want, again)
					}
				}
				for _, change := range [][2]string{
					{`"by":5`, `"by":6`}, {`"by":5`, `"by":5,"max":99`}, {`"by":5`, `"by":5,"ttl_ms":5000`},
					{branch.comparison, `"less":-1`}, {`"less"`, `"greater"`},
				} {
					reply := send(strings.Replace(body, change[0], change[1], 1))
					if !strings.Contains(reply, string(wire.CodeWriteIDReused)) {
						t.Errorf("transaction %d with %s: %s", i, change[1], reply)
					}
				}
			}
		})
	}
}
