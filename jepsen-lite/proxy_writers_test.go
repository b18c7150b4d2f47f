//go:build integration

package jepsenlite

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

// countingWriters are clients that write through HAProxy and compare the number of executed writes
// with the number of sent ones. Each client increments a key of its own in each shard, so its value
// is the number of executed writes.
type countingWriters struct {
	stopped atomic.Bool
	done    sync.WaitGroup

	mu       sync.Mutex
	acks     map[wire.Shard][]acknowledgedWrite // by shard, sorted by time
	outcomes map[string]int                     // "503 not-applied"
	carried  map[string]int                     // number of replies by protocol
	refused  int                                // connections that tried HTTP/2 and got a reply in HTTP/1.1
	writers  []*countingWriter
}

// acknowledgedWrite has the times at which a write was sent and acknowledged.
type acknowledgedWrite struct{ sent, came time.Time }

// countingWriter is one client with its own connections. It sends each request once. net/http does
// not repeat a POST that it has sent, unless it has an Idempotency-Key or the server reports in
// HTTP/2 that it was refused.
type countingWriter struct {
	name   string
	client *http.Client
	knock  *http.Client // sometimes tries HTTP/2; nil: never
	base   string
	keys   []*countedKey
}

// httpVersion is the protocol that a client may use without TLS.
type httpVersion int

const (
	http1 httpVersion = iota
	// Supports both. Without TLS there is no negotiation, so net/http uses HTTP/1.1.
	eitherHTTP
	http2Only // with prior knowledge: the client begins with HTTP/2
)

func newHTTPClient(s httpVersion) *http.Client {
	var protocols http.Protocols
	protocols.SetHTTP1(s != http2Only) // if both are enabled, net/http uses HTTP/1.1
	protocols.SetUnencryptedHTTP2(s != http1)
	return &http.Client{Transport: &http.Transport{Protocols: &protocols}, Timeout: 30 * time.Second}
}

// countedKey is the key of one writer. counted.mu guards its counters.
type countedKey struct {
	key                                string
	shard                              wire.Shard
	sent, applied, notApplied, unknown uint64
	value                              uint64 // after the last acknowledged write
	beyond                             uint64 // largest number of executions that no sent write explains
	repeated                           string // first write after which there were such executions
	maybe                              uint64 // writes with an unknown outcome that may still be executed
}

// One write in knockEvery tries HTTP/2.
const knockEvery = 10

// startCountingWriters starts n clients that write through HAProxy. Half of them support HTTP/2:
// they sometimes try it with prior knowledge, like clients that fall back to HTTP/1.1.
func startCountingWriters(ctx context.Context, base string, n int, shards ...wire.Shard) *countingWriters {
	c := newCountingWriters(base, n, shards...)
	for i, w := range c.writers {
		w.client = newHTTPClient(http1)
		if i%2 == 1 {
			w.client, w.knock = newHTTPClient(eitherHTTP), newHTTPClient(http2Only)
		}
	}
	c.start(ctx)
	return c
}

// newCountingWriters returns the writers without starting clients.
func newCountingWriters(base string, n int, shards ...wire.Shard) *countingWriters {
	c := &countingWriters{
		acks:     map[wire.Shard][]acknowledgedWrite{},
		outcomes: map[string]int{},
		carried:  map[string]int{},
	}
	for i := range n {
		w := &countingWriter{name: fmt.Sprintf("w%d", i), base: base}
		for _, shard := range shards {
			last := byte(3*(i+1)) + byte(shard) // one slot for each writer and shard, from slot 3 on
			w.keys = append(w.keys, &countedKey{
				key:   fmt.Sprintf("count-%s-%%%02X", w.name, last),
				shard: wire.Shard(last) % 3,
			})
		}
		c.writers = append(c.writers, w)
	}
	return c
}

func (c *countingWriters) start(ctx context.Context) {
	for _, w := range c.writers {
		c.done.Go(func() {
			for number := 0; !c.stopped.Load() && ctx.Err() == nil; number++ {
				k := w.keys[number%len(w.keys)]
				if w.knock != nil && number%knockEvery == 0 {
					c.write(ctx, w, w.knock, k, number)
					w.knock.CloseIdleConnections()
				}
				c.write(ctx, w, w.client, k, number)
			}
		})
	}
}

// write sends a write once and records its outcome.
func (c *countingWriters) write(
	ctx context.Context, w *countingWriter, client *http.Client, k *countedKey, number int,
) {
	start := time.Now()
	status, protocol, outcome, value := w.increment(ctx, client, k.key, fmt.Sprintf("%s-%d", w.name, number))
	if client == w.knock && protocol == "" {
		// HAProxy refuses HTTP/2 after the first bytes. Its reply can be lost when it closes the
		// connection while the client still sends. The test assumes that such a write was not
		// executed. If that is wrong, it finds one execution too many.
		outcome = wire.NotApplied
		if status != answeredInHTTP1 {
			status = cutInHTTP2
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	k.sent++
	switch {
	case protocol != "":
		c.carried[protocol]++
	case status == answeredInHTTP1:
		c.refused++
	}
	switch outcome {
	case wire.Applied:
		k.applied++
		k.count(value, w.name, number)
	case wire.NotApplied:
		k.notApplied++
	default:
		k.unknown++
		k.maybe++
	}
	c.outcomes[fmt.Sprintf("%s %s", status, outcome)]++
	if outcome == wire.Applied {
		c.acks[k.shard] = append(c.acks[k.shard], acknowledgedWrite{start, time.Now()})
	}
}

// count compares the value after an acknowledged write with the previous one. The difference can
// only come from this write and from writes with an unknown outcome, each executed at most once.
func (k *countedKey) count(value uint64, name string, number int) {
	between := value - k.value - 1
	k.value = value
	if between <= k.maybe {
		k.maybe -= between
		return
	}
	if k.repeated == "" {
		k.repeated = fmt.Sprintf("write %d of %s to %s: value %d, %d others executed since the last acknowledged one "+
			"where at most %d can have been", number, name, k.key, value, between, k.maybe)
	}
	k.beyond += between - k.maybe
	k.maybe = 0
}

// Results of an attempt to use HTTP/2 with a server that does not support it. The server read no
// request from the connection, so nothing was executed.
const (
	answeredInHTTP1 = "HTTP/2 refused"
	cutInHTTP2      = "HTTP/2 refused, connection cut"
)

func (w *countingWriter) increment(
	ctx context.Context, client *http.Client, key, id string,
) (status, protocol string, outcome wire.Outcome, value uint64) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, w.base+"/v1/kv/"+key+"/increment", nil)
	if err != nil {
		return err.Error(), "", wire.Unknown, 0
	}
	request.Header.Set(wire.HeaderRequestID, id)
	response, err := client.Do(request)
	if err != nil && strings.Contains(err.Error(), "looked like an HTTP/1.1 header") {
		return answeredInHTTP1, "", wire.NotApplied, 0
	}
	if err != nil {
		return "no reply", "", wire.Unknown, 0
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	value, _ = strconv.ParseUint(string(body), 10, 64)
	outcome = wire.Outcome(response.Header.Get(wire.HeaderOutcome))
	if !outcome.Valid() || err != nil {
		outcome = wire.Unknown
	}
	return strconv.Itoa(response.StatusCode), response.Proto, outcome, value
}

// stop stops the writers and waits for them.
func (c *countingWriters) stop() {
	c.stopped.Store(true)
	c.done.Wait()
	for _, w := range c.writers {
		w.client.CloseIdleConnections()
	}
}

// acknowledged returns the number of acknowledged writes of a shard.
func (c *countingWriters) acknowledged(shard wire.Shard) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.acks[shard])
}

// anyRepeated reports whether a write was executed more often than sent.
func (c *countingWriters) anyRepeated() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, w := range c.writers {
		if slices.ContainsFunc(w.keys, func(k *countedKey) bool { return k.beyond > 0 }) {
			return true
		}
	}
	return false
}

// waitAcknowledged waits until n more writes of a shard are acknowledged.
func (c *countingWriters) waitAcknowledged(ctx context.Context, shard wire.Shard, n int) error {
	target := c.acknowledged(shard) + n
	return cluster.WaitFor(ctx, fmt.Sprintf("%d acknowledged writes of shard %d",
		n, shard), func(context.Context) error {
		if have := c.acknowledged(shard); have < target {
			return fmt.Errorf("%d are missing", target-have)
		}
		return nil
	})
}

// stall returns the longest time without an acknowledged write of the shard that overlaps the time
// from event to until, and when it ended.
func (c *countingWriters) stall(shard wire.Shard, event, until time.Time) (longest time.Duration, ended time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	last := time.Time{}
	for _, a := range c.acks[shard] {
		if !last.IsZero() && a.came.After(event) && last.Before(until) {
			if gap := a.came.Sub(last); gap > longest {
				longest, ended = gap, a.came
			}
		}
		last = a.came
	}
	return longest, ended
}

// repeats returns the writes that were executed more often than sent. It uses the values in the
// replies and the final value of each key.
func (c *countingWriters) repeats(
	ctx context.Context, front *cluster.Node,
) (found []string, executed, sent uint64, err error) {
	for _, w := range c.writers {
		for _, k := range w.keys {
			reply, err := front.Do(ctx, http.MethodGet, "/v1/kv/"+k.key, nil)
			if err != nil || reply.Status != 200 {
				return nil, 0, 0, errors.Join(fmt.Errorf("read %s back: %v", k.key, reply), err)
			}
			n, _ := strconv.ParseUint(string(reply.Body), 10, 64)
			executed += n
			sent += k.sent
			if k.repeated != "" {
				found = append(found, k.repeated)
			}
			if n > k.applied+k.unknown || n < k.applied {
				found = append(found, fmt.Sprintf("%s: executed %d times; %d acknowledged, %d unknown, %d not applied",
					k.key, n, k.applied, k.unknown, k.notApplied))
			}
		}
	}
	return found, executed, sent, nil
}

// logTable prints statistics of the durations in each row.
func logTable(t *testing.T, title string, rows map[string][]time.Duration, order ...string) {
	t.Helper()
	var b bytes.Buffer
	fmt.Fprintf(&b, "%s\n%-44s %5s %8s %8s %8s\n", title, "", "n", "p50", "p99", "max")
	for _, name := range order {
		list := rows[name]
		if len(list) == 0 {
			continue
		}
		at := func(q float64) time.Duration { return percentile(list, q).Round(100 * time.Microsecond) }
		fmt.Fprintf(&b, "%-44s %5d %8s %8s %8s\n", name, len(list), at(0.5), at(0.99), at(1))
	}
	t.Log(b.String())
}
