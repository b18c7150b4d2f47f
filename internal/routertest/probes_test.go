package routertest

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

const (
	// probePrefix is the prefix of the keys of probes. No caller uses these keys.
	probePrefix = "z/"
	// smallHistoryBytes is a --watch-history-bytes that probes exceed, but the callers do not.
	smallHistoryBytes = 1 << 20
	largeValueBytes   = 64 << 10
)

type probeKind string

const (
	largestValueProbe       probeKind = "largest value"
	largestBatchProbe       probeKind = "largest batch"
	largestTransactionProbe probeKind = "largest transaction"
	pagedWatchProbe         probeKind = "watch in pages"
	slowWatchProbe          probeKind = "slow watch"
	historyProbe            probeKind = "watch history"
	leaderWaitProbe         probeKind = "leader wait"
	requestTimeoutProbe     probeKind = "request timeout"
)

// probe reaches a limit that the few keys of the callers cannot reach. A probe runs beside the
// callers. It is the only writer of its keys, so it knows exactly what each of its calls must
// return.
type probe struct {
	Kind           probeKind
	Writer, Reader int    // servers
	Seed           uint64 // chooses the keys that the probe changes
}

func (d *drawer) drawProbe() *probe {
	kinds := []probeKind{largestTransactionProbe, leaderWaitProbe, requestTimeoutProbe}
	if d.settings.IdempotencyBytes == 0 && d.chance(0.4) { // this probe costs a CPU second
		kinds = append(kinds, largestBatchProbe)
	}
	if d.settings.MaxValueBytes == wire.MaxValueBytes {
		kinds = append(kinds, largestValueProbe, pagedWatchProbe, pagedWatchProbe, pagedWatchProbe)
		if d.settings.WatchHistoryBytes == 0 {
			kinds = append(kinds, slowWatchProbe, slowWatchProbe)
		} else {
			kinds = append(kinds, historyProbe, historyProbe)
		}
	}
	return &probe{Kind: oneOf(d, kinds...), Writer: d.server(), Reader: d.server(), Seed: uint64(d.below(1 << 30))}
}

// prober runs one probe.
type prober struct {
	run            *run
	ctx            context.Context
	random         *rand.Rand
	writer, reader *client.Client
	wasTooSlow     atomic.Bool         // a server has sent watch-too-slow to the reader
	values         map[string][]string // all values that each key has had; "" stands for a deletion
}

func (r *run) runProbe(plan probe) {
	wait(time.Duration(instant(r.disturbedUntil.Load()) - r.now()))
	ctx, cancel := context.WithTimeout(r.ctx, patience)
	defer cancel()
	p := &prober{run: r, ctx: ctx, random: rand.New(rand.NewPCG(plan.Seed, 0)), values: map[string][]string{}}
	p.writer = r.retrying[plan.Writer]
	p.reader = testcluster.Connect(r.t, client.Config{Endpoints: []string{r.endpoints[plan.Reader]}, Dial: p.dial})
	err := map[probeKind]func() error{
		largestValueProbe:       p.largestValue,
		largestBatchProbe:       p.largestBatch,
		largestTransactionProbe: p.largestTransaction,
		pagedWatchProbe:         p.pagedWatch,
		slowWatchProbe:          p.slowWatch,
		historyProbe:            p.watchHistory,
		leaderWaitProbe:         func() error { return p.leaderWait(plan.Writer) },
		requestTimeoutProbe:     p.requestTimeout,
	}[plan.Kind]()
	if err == nil {
		err = p.listAndDelete()
	}
	if err != nil {
		r.fail(fmt.Errorf("the probe %+v: %w", plan, err))
	}
	r.coverage.add("probe "+string(plan.Kind), 1)
}

func probeKey(i int) string { return fmt.Sprintf("%s%05d", probePrefix, i) }

// newValue returns a value that the key has not had yet, and notes that the key gets this value.
func (p *prober) newValue(key string, size int) []byte {
	value := fmt.Sprintf("%s:%d:", key, len(p.values[key]))
	value += strings.Repeat("x", max(size-len(value), 0))
	p.values[key] = append(p.values[key], value)
	return []byte(value)
}

// value returns the current value of a key, or "" if the key is absent.
func (p *prober) value(key string) string {
	if values := p.values[key]; len(values) > 0 {
		return values[len(values)-1]
	}
	return ""
}

func (p *prober) put(key string, size int) error {
	_, err := p.writer.Put(p.ctx, key, p.newValue(key, size))
	return err
}

// change makes count random changes of the first keys.
func (p *prober) change(count, keys, size int) (err error) {
	for ; count > 0 && err == nil; count-- {
		key := probeKey(p.random.IntN(keys))
		if p.value(key) != "" && p.random.IntN(8) == 0 {
			p.values[key] = append(p.values[key], "")
			_, err = p.writer.Delete(p.ctx, key)
		} else {
			err = p.put(key, size)
		}
	}
	return err
}

// listAndDelete checks that exactly the keys exist that the probe has stored, and deletes them.
func (p *prober) listAndDelete() error {
	var want []string
	for key := range p.values {
		if p.value(key) != "" {
			want = append(want, key)
		}
	}
	slices.Sort(want)
	items, err := collect(p.reader.List(p.ctx, client.ListOptions{Prefix: probePrefix}))
	if err != nil {
		return err
	}
	if !slices.EqualFunc(items, want, func(item client.Item, key string) bool {
		return item.Key == key && string(item.Value) == p.value(key)
	}) {
		return fmt.Errorf("a listing of %d keys differs from the %d keys that were stored", len(items), len(want))
	}
	deleted, err := p.writer.DeletePrefix(p.ctx, probePrefix, nil)
	if err != nil {
		return err
	}
	left, err := p.reader.Count(p.ctx, client.ListOptions{Prefix: probePrefix})
	isLow := int(deleted) < len(want) && !p.run.isDisturbed() // a lost reply makes the count too low
	if err == nil && (left != 0 || isLow || int(deleted) > len(want)) {
		err = fmt.Errorf("deleting a prefix with %d keys has deleted %d, and left %d", len(want), deleted, left)
	}
	return err
}

// expectRefusal returns an error unless err says that a request was not applied, and why.
func expectRefusal(err error, codes ...wire.Code) error {
	if err == nil {
		return fmt.Errorf("a request succeeded, but should have been refused with one of %v", codes)
	}
	if failure := failureOf(err); failure.Outcome != wire.NotApplied || !slices.Contains(codes, failure.Code) {
		return fmt.Errorf("a request should not have been applied, with one of %v: %w", codes, err)
	}
	return nil
}

func (p *prober) largestValue() error {
	if err := p.put(probeKey(0), wire.MaxValueBytes); err != nil {
		return err
	}
	_, err := p.writer.Put(p.ctx, probeKey(0), make([]byte, wire.MaxValueBytes+1))
	return expectRefusal(err, wire.CodeValueTooLarge)
}

func (p *prober) puts(count int) (puts []client.Op) {
	for i := range count {
		puts = append(puts, client.OpPut(probeKey(i), p.newValue(probeKey(i), 0)))
	}
	return puts
}

func (p *prober) largestBatch() error {
	results, err := p.writer.Batch(p.ctx, p.puts(wire.MaxBatchOperations))
	for _, line := range results {
		switch {
		case err != nil:
			return err
		case line.Err == nil && !line.Created:
			return fmt.Errorf("a put of the batch has not created its key: %v", line)
		case line.Err != nil && !p.run.explains(call{Kind: batchCall}, failureOf(line.Err)):
			return line.Err
		case line.Err != nil:
			_, err = p.writer.Put(p.ctx, line.Key, []byte(p.value(line.Key)))
		}
	}
	return err
}

func (p *prober) largestTransaction() error {
	puts := p.puts(wire.MaxTransactionKeys)
	if _, err := p.writer.Transact(p.ctx, client.Transaction{Then: puts}); err != nil {
		return err
	}
	puts = append(puts, client.OpPut(probeKey(len(puts)), []byte("too many")))
	_, err := p.writer.Transact(p.ctx, client.Transaction{Then: puts})
	return expectRefusal(err, wire.CodeValueTooLarge, wire.CodeInvalidRequest)
}

// leaderWait cuts off a node until it knows that it has no leader, and then sends it a write.
func (p *prober) leaderWait(server int) (err error) {
	r := p.run
	server %= r.Settings.Nodes
	r.disturb(func() {
		r.cluster.Links.CutOff(r.hosts[server])
		defer r.cluster.Links.CutOff()
		wait(4 * time.Second)
		began := time.Now()
		_, refusal := r.newOneAttemptClient(server).Put(p.ctx, probeKey(0), []byte("refused"))
		took, limit := time.Since(began), min(r.Settings.LeaderWait, r.Settings.RequestTimeout*4/5)
		err = expectRefusal(refusal, wire.CodeNoLeader, wire.CodeUnreachable)
		if err == nil && failureOf(refusal).Code == wire.CodeNoLeader {
			r.coverage.add("leader wait", 1)
			if (took - limit).Abs() > 100*time.Millisecond {
				err = fmt.Errorf("a write has waited for a leader for %v instead of %v", took, limit)
			}
		}
	})
	return err
}

// requestTimeout sends a write to a router whose requests get lost.
func (p *prober) requestTimeout() (err error) {
	r := p.run
	router := r.Settings.Nodes
	r.disturb(func() {
		r.cluster.Links.Hang(r.hosts[router])
		began := time.Now()
		_, failure := r.newOneAttemptClient(router).Put(p.ctx, probeKey(0), []byte("lost"))
		r.checkDuration(call{Server: router}, time.Since(began))
		r.cluster.Links.Reset(r.hosts[router]) // these connections have lost bytes
		r.cluster.Links.Hang("")
		if failure == nil {
			err = errors.New("a write has succeeded, although it has not reached any node")
		}
	})
	return err
}

// pagedWatch changes keys while a watch is stalled in the existing rows. The rows exceed the
// buffers of the connection, and the changes exceed the tenth of the queue that ends a page.
func (p *prober) pagedWatch() error {
	const keys, size = 80, 16 << 10
	for i := range keys {
		if err := p.put(probeKey(i), size); err != nil {
			return err
		}
	}
	return p.follow(func(events int) error {
		switch {
		case events == 1:
			return p.change(30, keys+5, size)
		case events < 2*keys: // some of these changes are made while the next page is opened
			return p.change(p.random.IntN(2), keys+5, size)
		}
		return nil
	})
}

// slowWatch stalls a watch until more than its queue of 4 MiB has changed. The client must resume
// the watch. Each key is written once, so that the changes fit into the default history.
func (p *prober) slowWatch() error {
	err := p.follow(func(events int) (err error) {
		for i := 0; events == 1 && i < 90 && err == nil; i++ {
			err = p.put(probeKey(i), largeValueBytes)
		}
		return err
	})
	if p.wasTooSlow.Load() {
		p.run.coverage.add("refusal "+string(wire.CodeWatchSlow), 1)
	}
	return err
}

// follow watches the keys of the probe until it has their current values. It calls stall after each
// event, and reads no event meanwhile.
func (p *prober) follow(stall func(events int) error) error {
	position := map[string]int{} // the index of the value that the watch has delivered last
	events, isReady := 0, false
	for e, err := range p.reader.Watch(p.ctx, client.WatchOptions{Prefix: probePrefix}) {
		if err != nil {
			return fmt.Errorf("the watch has not caught up after %d events: %w", events, err)
		}
		isReady = isReady || e.Kind == wire.EventReady
		if key, value := e.Item.Key, string(e.Item.Value); key != "" {
			values := p.values[key]
			at := slices.Index(values, value)
			if last, isFollowed := position[key]; isFollowed {
				at = last + 1
			}
			if at < 0 || at >= len(values) || values[at] != value {
				return fmt.Errorf("the watch got %s %.20q, which is not the next value of %.20q", e.Kind, value, values)
			}
			position[key] = at
		}
		events++
		if err := stall(events); err != nil {
			return err
		}
		if isReady && p.isCurrent(position) {
			return nil
		}
	}
	return errors.New("the watch has ended without an error")
}

func (p *prober) isCurrent(position map[string]int) bool {
	for key, values := range p.values {
		at, isFollowed := position[key]
		if (isFollowed && at != len(values)-1) || (!isFollowed && p.value(key) != "") {
			return false
		}
	}
	return true
}

// watchHistory overwrites one key until its shard has dropped the first changes. A watch of that
// key must then report a gap. A watch of a key that has not changed must resume.
func (p *prober) watchHistory() error {
	busy, quiet := probeKey(0), probeKey(1)
	if err := p.put(quiet, 0); err != nil {
		return err
	}
	busyID, busyErr := p.ready(busy, "")
	quietID, quietErr := p.ready(quiet, "")
	err := cmp.Or(busyErr, quietErr)
	for i := 0; i < 2*smallHistoryBytes/largeValueBytes && err == nil; i++ {
		err = p.put(busy, largeValueBytes)
	}
	if err != nil {
		return err
	}
	if _, err := p.ready(quiet, quietID); err != nil {
		return fmt.Errorf("the watch of a key that has not changed cannot resume: %w", err)
	}
	_, err = p.ready(busy, busyID)
	return expectRefusal(err, wire.CodeWatchGap)
}

// ready returns the id with which a watch of one key becomes ready.
func (p *prober) ready(key, after string) (string, error) {
	for e, err := range p.reader.Watch(p.ctx, client.WatchOptions{Key: key, After: after}) {
		if err != nil || e.Kind == wire.EventReady {
			return e.ID, err
		}
	}
	return "", errors.New("the watch has ended without an error")
}

// dial opens a connection that looks for watch-too-slow, which the client hides from its caller.
func (p *prober) dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := p.run.cluster.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return tappedConn{conn, &p.wasTooSlow}, nil
}

type tappedConn struct {
	net.Conn
	wasTooSlow *atomic.Bool
}

func (c tappedConn) Read(buffer []byte) (int, error) {
	n, err := c.Conn.Read(buffer)
	if bytes.Contains(buffer[:n], []byte(wire.CodeWatchSlow)) {
		c.wasTooSlow.Store(true)
	}
	return n, err
}
