package client

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"slices"
	"sync"

	"github.com/kvorum/kvorum/client/wire"
)

// maxWriters limits the writers of one pool that are in use at once, and so the memory that a burst
// takes in a shard. It is twice the largest batch, so that a batch does not have to wait for all
// other batches.
const maxWriters = 2 * wire.MaxBatchOperations

// writerPools has a pool for each operation and shard. With a single pool, writes that wait for a
// failed shard could take all writers, and so prevent the renewal of a lock in another shard.
type writerPools struct {
	mu     sync.Mutex
	byLane map[lane]*writerPool // these lanes have no address, because a write may go to any endpoint
}

func (p *writerPools) of(l lane) *writerPool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byLane == nil {
		p.byLane = map[lane]*writerPool{}
	}
	if p.byLane[l] == nil {
		p.byLane[l] = &writerPool{}
	}
	return p.byLane[l]
}

// writerPool gives out write ids. It is safe for concurrent use, and its zero value is ready for
// use. DESIGN.md has the rules.
type writerPool struct {
	mu sync.Mutex
	// idle has the last id of each writer that has no write in flight. It is used as a stack, so
	// that the shards can forget the writers that were needed only for a burst.
	idle    []wire.WriteID
	inUse   int
	waiting []*writerRequest // in order of arrival
}

// writerRequest is a call that waits for writers.
type writerRequest struct {
	ids     []wire.WriteID
	granted chan struct{} // closed when ids is filled in
}

// take fills ids with the next write ids of different writers. It waits until that many writers are
// free, and fails if ctx ends first. The caller must pass each id to release.
func (p *writerPool) take(ctx context.Context, ids []wire.WriteID) error {
	p.mu.Lock()
	if len(p.waiting) == 0 && p.inUse+len(ids) <= maxWriters {
		p.fill(ids)
		p.mu.Unlock()
		return nil
	}
	request := &writerRequest{ids: make([]wire.WriteID, len(ids)), granted: make(chan struct{})}
	p.waiting = append(p.waiting, request)
	p.mu.Unlock()
	select {
	case <-request.granted:
	case <-ctx.Done():
		if p.withdraw(request) {
			return context.Cause(ctx)
		}
	}
	copy(ids, request.ids)
	return nil
}

// withdraw removes a request from the queue. It reports false if the request was granted already.
func (p *writerPool) withdraw(request *writerRequest) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	at := slices.Index(p.waiting, request)
	if at < 0 {
		return false
	}
	p.waiting = slices.Delete(p.waiting, at, at+1)
	p.grant()
	return true
}

// fill takes one writer for each element of ids. The caller holds mu.
func (p *writerPool) fill(ids []wire.WriteID) {
	p.inUse += len(ids)
	for i := range ids {
		var last wire.WriteID
		if n := len(p.idle); n > 0 {
			last, p.idle = p.idle[n-1], p.idle[:n-1]
		}
		ids[i] = NextWriteID(last)
	}
}

// grant serves the waiting requests in order, as long as writers are free. The caller holds mu.
func (p *writerPool) grant() {
	for len(p.waiting) > 0 && p.inUse+len(p.waiting[0].ids) <= maxWriters {
		request := p.waiting[0]
		p.waiting[0], p.waiting = nil, p.waiting[1:]
		p.fill(request.ids)
		close(request.granted)
	}
}

// release ends the write with the given id. code is that of its error, or "". After an unknown
// outcome the writer is never used again, so that the shard keeps the result of this write, and the
// application can repeat the write.
func (p *writerPool) release(id wire.WriteID, outcome wire.Outcome, code wire.Code) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.inUse--
	switch {
	case code == wire.CodeWriteIDReused || code == wire.CodeWriteIDPassed:
		p.idle = nil // this process has a clone, which has the same idle writers
	case code == wire.CodeTooManyWriters: // the shard does not know this writer, but may know the idle writers
	case outcome != wire.Unknown:
		p.idle = append(p.idle, id)
	}
	p.grant()
}

// NextWriteID returns the id for the write that follows the write with the id last. If last is
// zero, it returns the first id of a new writer. Only code that uses the option WriteID with its
// own writers needs this function.
func NextWriteID(last wire.WriteID) wire.WriteID {
	// The numbers come from the operating system, because the clones of a virtual machine would
	// share a generator inside the process.
	var random [12]byte
	_, _ = rand.Read(random[:]) // never fails: crypto/rand ends the program instead
	if last.IsZero() {
		last.Writer = max(1, binary.BigEndian.Uint64(random[4:]))
	}
	return wire.WriteID{Writer: last.Writer, Number: last.Number + 1, Nonce: binary.BigEndian.Uint32(random[:])}
}

// needsWriteIDs reports whether writes get write ids automatically. A client that never retries has
// no use for them.
func (c *Config) needsWriteIDs() bool { return c.Retry.MaxAttempts != 1 }

// doWrite is like do for a write of one key or a transaction, and makes sure that the write is
// executed at most once. Unless the options have a write id or an idempotency key, it takes a write
// id from the pool.
func (c *Client) doWrite(ctx context.Context, r *request, o options) (*reply, *Error) {
	if o.isRepeatable() || !c.config.needsWriteIDs() {
		r.identify(o.writeID, o.idempotencyKey)
		answer, failure := c.do(ctx, r)
		if failure != nil {
			return nil, o.withEarlierCalls(failure)
		}
		return answer, nil
	}
	ctx, cancel := context.WithTimeout(ctx, c.config.Timeout)
	defer cancel()
	pool := c.writers.of(laneOf(r, "", c.routes.table.current.Load()))
	r.mayDropID = true
	for {
		var ids [1]wire.WriteID
		if err := pool.take(ctx, ids[:]); err != nil {
			return nil, noWriter(r.operation, r.key, err)
		}
		r.identify(ids[0], "")
		answer, failure := c.doUnbounded(ctx, r)
		if failure == nil {
			pool.release(ids[0], wire.Applied, "")
			return answer, nil
		}
		pool.release(ids[0], failure.Outcome, failure.Code)
		if isRefusedForItsWriter(failure.Outcome, failure.Code) {
			r.identify(wire.WriteID{}, "")
			r.repeatable = false
			return c.doUnbounded(ctx, r)
		}
		if !failure.needsNewWriter() {
			failure.WriteID = ids[0]
			return nil, failure
		}
	}
}

// isRefusedForItsWriter reports whether a shard has no memory for a new writer, and no attempt of
// the write was applied. The client then sends the write without an id. Such a write is still
// executed at most once, because the client does not repeat it after a lost reply.
func isRefusedForItsWriter(outcome wire.Outcome, code wire.Code) bool {
	return outcome == wire.NotApplied && code == wire.CodeTooManyWriters
}

// needsNewWriter reports whether a clone of this process has used the writer, and no attempt of the
// write can have been applied. Only then may the write be sent with another id.
func (e *Error) needsNewWriter() bool {
	return e.Code == wire.CodeWriteIDReused || (e.Code == wire.CodeWriteIDPassed && !e.mayBeAppliedEarlier)
}

// noWriter returns the error of a call that ended while it waited for a writer.
func noWriter(operation, key string, cause error) *Error {
	return &Error{
		Operation: operation,
		Key:       key,
		Outcome:   wire.NotApplied,
		Detail:    "too many other writes of this client were in flight",
		Err:       cause,
		write:     true,
	}
}
