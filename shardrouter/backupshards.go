package shardrouter

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/wire"
)

// forAll calls f for all shards at once, and gives the first error, by shard, after all have ended.
func forAll(shards []uint32, f func(i int, shard uint32) error) error {
	errs := make([]error, len(shards))
	var running sync.WaitGroup
	for i, shard := range shards {
		if i == len(shards)-1 { // often the only one: a new goroutine would take time to start
			errs[i] = f(i, shard)
		} else {
			running.Go(func() { errs[i] = f(i, shard) })
		}
	}
	running.Wait()
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// heldWrites are the leaders that hold writes for a backup.
type heldWrites struct {
	router *Router
	id     string
	by     []target // by position of the shard; without a node: none
}

// holdWrites has the leaders of all shards hold new writes. Where that fails, the backup goes on:
// it finds out by itself whether something was written. release must follow.
func (r *Router) holdWrites(ctx context.Context, shards []uint32) *heldWrites {
	deadline := time.Now().Add(holdTimeout)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	held := &heldWrites{router: r, id: rand.Text(), by: make([]target, len(shards))}
	_ = forAll(shards, func(i int, shard uint32) error {
		return r.write(ctx, shard, func(ctx context.Context, to target) error {
			held.by[i] = to // before the request: its reply may be lost, and the writes held
			if to.local != nil {
				return to.local.Controller().HoldWrites(ctx, held.id)
			}
			err := r.ask(ctx, to, http.MethodPost, replica.PathHoldWrites, replica.HoldRequest{ID: held.id}, nil)
			if err != nil && !time.Now().Before(deadline) {
				held.by[i] = target{} // it may hang, and a hold ends by itself about now
			}
			return err
		})
	})
	return held
}

// release lets the writes go on. Where that fails, they do so by themselves.
func (h *heldWrites) release() {
	ctx, cancel := context.WithTimeout(context.Background(), holdTimeout)
	defer cancel()
	var running sync.WaitGroup
	for _, to := range h.by {
		switch {
		case to.node == "":
		case to.local != nil:
			to.local.Controller().ReleaseWrites(h.id)
		default:
			running.Go(func() {
				_ = h.router.ask(ctx, to, http.MethodPost, replica.PathReleaseWrites, replica.HoldRequest{ID: h.id}, nil)
			})
		}
	}
	running.Wait()
}

// backupPart is the view of one shard.
type backupPart struct {
	shard uint32
	state replica.ShardState
	rows  rowSource // nil: it was not opened
	ended bool      // all rows were read
}

func closeParts(parts []backupPart) {
	for _, p := range parts {
		if p.rows != nil {
			p.rows.close()
		}
	}
}

// openPart opens the rows of a shard at any of its replicas.
func (r *Router) openPart(ctx context.Context, shard uint32, acceptLocks bool) (backupPart, error) {
	part := backupPart{shard: shard}
	err := r.read(ctx, shard, false, func(ctx context.Context, to target) error {
		ctx, cancel := context.WithTimeout(ctx, r.cfg.ReadAttempt)
		defer cancel()
		if to.local == nil {
			return part.openRemote(ctx, r, to, acceptLocks)
		}
		rows, state, err := to.local.Backup(ctx, acceptLocks)
		if err == nil {
			part.rows, part.state = localRows{rows}, state
		}
		return err
	})
	return part, err
}

func (p *backupPart) openRemote(ctx context.Context, r *Router, to target, acceptLocks bool) error {
	address := url.URL{Path: replica.PathBackup}
	if acceptLocks {
		address.RawQuery = replica.QueryAcceptLocks
	}
	stream, _, err := r.openLines(ctx, to, call{pool: poolOfRows, method: http.MethodGet, header: http.Header{}, url: address})
	if err != nil {
		return err
	}
	if err := p.readState(stream); err != nil {
		stream.close()
		return err
	}
	p.rows = remoteRows{stream}
	return nil
}

// readState reads the first line that a node sends for a backup.
func (p *backupPart) readState(stream *lineStream) error {
	line, err := stream.line()
	if err != nil {
		return err
	}
	if err := json.Unmarshal(line, &p.state); err != nil {
		return stream.broken(err)
	}
	return nil
}

// problem is why the rows of this part ended early, and what to do.
func (p *backupPart) problem(err error) *wire.Problem {
	failure := wire.AsError(listingError(err))
	detail := failure.Detail
	if failure.Code == wire.CodeOverloaded {
		detail = "so much was written since the backup began that a node has no memory for the old values; take it when less is written, or where it can be written faster"
	}
	return wire.Errorf(failure.Code, "shard %d: %s", p.shard, detail).Problem()
}

// shardIndex reads the index of a shard linearizably.
func (r *Router) shardIndex(ctx context.Context, shard uint32) (uint64, error) {
	var reply replica.IndexReply
	err := r.read(ctx, shard, false, func(ctx context.Context, to target) (err error) {
		ctx, cancel := context.WithTimeout(ctx, r.cfg.ReadAttempt)
		defer cancel()
		reply, err = r.indexAt(ctx, to)
		return err
	})
	return reply.Index, err
}

// indexAt is a linearizable read of a replica's index.
func (r *Router) indexAt(ctx context.Context, to target) (reply replica.IndexReply, err error) {
	if to.local != nil {
		return to.local.Index(ctx)
	}
	err = r.ask(ctx, to, http.MethodGet, replica.PathIndex, nil, &reply)
	return reply, err
}
